select id from switchboard.create_todo('bench', 'bench', 'Benchmark', :payload);
