// Completes every todo with a TypeScript MCP client, and prints what it saw.
// Usage: node drain.mjs 1|2 URL CREDENTIAL
const [major, url, credential] = process.argv.slice(2);

const { Client, StreamableHTTPClientTransport } = major === "2"
  ? await import("@modelcontextprotocol/client")
  : {
      ...(await import("@modelcontextprotocol/sdk/client/index.js")),
      ...(await import("@modelcontextprotocol/sdk/client/streamableHttp.js")),
    };

const transport = new StreamableHTTPClientTransport(new URL(url), {
  requestInit: { headers: { Authorization: `Bearer ${credential}` } },
});
const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode: "auto" } });
const call = async (name, args = {}) => (await client.callTool({ name, arguments: args })).structuredContent;

await client.connect(transport);
const tools = (await client.listTools()).tools.map((tool) => tool.name);
for (let todo; (todo = (await call("claim_next")).todo); ) {
  await call("complete", { id: todo.id, lease_token: todo.lease_token });
}
const { error } = await call("get_todo", { id: "unknown" });
console.log(JSON.stringify({ revision: transport.protocolVersion, tools, error: error.code }));
await client.close();
