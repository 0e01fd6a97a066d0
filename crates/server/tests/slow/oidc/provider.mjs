// An OpenID provider on a free loopback port, with TLS. It reads one command per line, and answers with a line that begins with "= ".
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createInterface } from "node:readline";
import Provider from "oidc-provider";

const server = createServer({ cert: readFileSync("cert.pem"), key: readFileSync("key.pem") }).listen(0, "127.0.0.1");
await once(server, "listening");
const url = `https://localhost:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;

function withNewKeys() {
  const pairs = [
    generateKeyPairSync("rsa", { modulusLength: 2048 }),
    generateKeyPairSync("ec", { namedCurve: "P-256" }),
    generateKeyPairSync("ed25519"),
  ];
  return new Provider(url, {
    jwks: { keys: pairs.map((pair) => pair.privateKey.export({ format: "jwk" })) },
    clients: [{ client_id: "conclave", client_secret: readFileSync("client-secret", "utf8"), redirect_uris: [url] }],
    features: { devInteractions: { enabled: false }, introspection: { enabled: true, allowedPolicy: () => true } },
    ttl: { AccessToken: 600, Grant: 600 },
  });
}

let provider = withNewKeys();
server.on("request", (request, response) => provider.callback()(request, response));

/** @type {Record<string, (...words: string[]) => Promise<string | void>>} */
const commands = {
  url: async () => url,
  // Issues the access token that the user's consent would yield. The format is "opaque", or the algorithm of a JWT.
  async issue(accountId, audience, format) {
    const client = await provider.Client.find("conclave");
    if (!client) throw new Error("the client is not registered");
    const grantId = await new provider.Grant({ accountId, clientId: client.clientId }).save();
    const resourceServer = new provider.ResourceServer(`urn:${audience}`, {
      audience,
      scope: "chat",
      accessTokenFormat: format === "opaque" ? "opaque" : "jwt",
      jwt: { sign: { alg: /** @type {import("oidc-provider").AsymmetricSigningAlgorithm} */ (format) } },
    });
    return new provider.AccessToken({ accountId, client, grantId, gty: "authorization_code", scope: "chat", resourceServer }).save();
  },
  revoke: async (token) => (await provider.AccessToken.find(token))?.destroy(),
  async rotate() {
    provider = withNewKeys();
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(" ");
  console.log(`= ${await commands[command](...words)}`);
}
process.exit();
