from switchboard.cli.main import main

main(prog_name="switchboard")
