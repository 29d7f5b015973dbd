// Creates a todo, waits for its ring, and claims the todo that the ring names.
// Usage: node doorbell.mjs URL CREDENTIAL
import assert from "node:assert";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";

const [url, credential] = process.argv.slice(2);
const client = new Client({ name: "test", version: "1" });
const ring = new Promise((resolve) => (client.fallbackNotificationHandler = resolve));

await client.connect(new StreamableHTTPClientTransport(new URL(url), {
  requestInit: { headers: { Authorization: `Bearer ${credential}` } },
}));
await client.callTool({ name: "create_todo", arguments: { queue: "work", title: "A todo" } });
const { method, params } = await ring;
assert.equal(method, "notifications/claude/channel");
await client.callTool({ name: "claim", arguments: { id: params.meta.todo_id } });
await client.close();
