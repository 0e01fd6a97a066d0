// The backend's client of the HTTP API.

/** A node that loses power closes no connection, so each call needs a timeout. It outlasts a wait for events. */
const TIMEOUT_MS = 15_000;

export class Api {
  /**
   * @param {string[]} urls
   * @param {string} token
   */
  constructor(urls, token) {
    this.urls = urls;
    this.token = token;
    this.calls = 0;
  }

  /**
   * @param {string} path
   * @param {Record<string, string>} query
   */
  get(path, query) {
    return this.call("GET", `${path}?${new URLSearchParams(query)}`);
  }

  /**
   * Reads all pages of a list. Its items are in the field that the path ends with.
   * @param {string} path
   * @param {Record<string, string>} query
   */
  async list(path, query = {}) {
    const field = path.slice(path.lastIndexOf("/") + 1);
    const items = [];
    for (;;) {
      const page = await this.get(path, query);
      items.push(...page[field]);
      if (!page.next) return items;
      query = { ...query, after: page.next };
    }
  }

  /**
   * Calls the nodes in turn, until one answers. Both methods are safe to repeat, and a cursor is valid at all nodes.
   * @param {"GET" | "PUT"} method
   * @param {string} path
   * @param {object} [body]
   */
  async call(method, path, body) {
    const first = this.calls++;
    const failures = [];
    for (let attempt = 0; attempt < this.urls.length; attempt++) {
      const url = this.urls[(first + attempt) % this.urls.length];
      try {
        const response = await fetch(url + path, {
          method,
          headers: { authorization: `Bearer ${this.token}`, "content-type": "application/json" },
          body: JSON.stringify(body),
          signal: AbortSignal.timeout(TIMEOUT_MS),
        });
        if (response.ok) return response.status === 204 ? undefined : await response.json();
        failures.push(`${url}: ${await response.text()}`);
      } catch (error) {
        failures.push(`${url}: ${error}`);
      }
    }
    throw new Error(failures.join("; "));
  }
}
