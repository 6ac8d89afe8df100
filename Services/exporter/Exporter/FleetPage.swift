/// The HTML status page. The page polls `fleet.json` every two seconds, and loads no external resources.
enum FleetPage {
    static let html = #"""
        <!doctype html>
        <html lang="en">
        <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>Flotilla</title>
        <link rel="icon" href="data:,">
        <style>
        :root { --ink: #16202c; --soft: #5d6b7a; --line: #dde3e9; --paper: #f5f7f9; --card: #fff; --good: #1a7f4b;
          --bad: #c0362c; --warn: #9a6700; --lead: #1f5fbf; }
        @media (prefers-color-scheme: dark) { :root { --ink: #e6edf3; --soft: #93a1b0; --line: #2a3440; --paper: #0e141b;
          --card: #161d26; --good: #4cc38a; --bad: #ff7b72; --warn: #e3b341; --lead: #79b8ff; } }
        * { box-sizing: border-box; }
        body { margin: 0; background: var(--paper); color: var(--ink);
          font: 15px/1.45 system-ui, -apple-system, "Segoe UI", Roboto, "Liberation Sans", sans-serif; }
        header, main { max-width: 1100px; margin: 0 auto; padding: 0 16px; }
        header { display: flex; flex-wrap: wrap; align-items: baseline; gap: 4px 16px; padding-top: 20px; }
        h1 { font-size: 22px; margin: 0; } h2 { font-size: 16px; margin: 28px 0 10px; }
        #now { color: var(--soft); margin-left: auto; font-size: 13px; }
        .stale #now, #summary.bad { color: var(--bad); font-weight: 600; }
        .stale main { filter: grayscale(1); opacity: 0.45; }
        .tiles, .nodes { display: grid; gap: 10px; grid-template-columns: repeat(auto-fill, minmax(136px, 1fr)); }
        .nodes { grid-template-columns: repeat(auto-fill, minmax(290px, 1fr)); }
        .tile, .node { background: var(--card); border: 1px solid var(--line); border-radius: 8px; padding: 10px 14px; }
        .tile b { display: block; font-size: 22px; font-variant-numeric: tabular-nums; } .tile span { color: var(--soft); font-size: 13px; }
        .node.down { border-color: var(--bad); }
        .node h3 { margin: 0 0 6px; font-size: 16px; display: flex; gap: 8px; align-items: baseline; }
        .node h3 small { color: var(--soft); font-weight: 400; font-size: 13px; overflow-wrap: anywhere; }
        .mark { font-size: 12px; font-weight: 600; margin-left: auto; color: var(--good); white-space: nowrap; }
        .down .mark, .bad { color: var(--bad); } .warn { color: var(--warn); }
        dl { display: grid; grid-template-columns: 1fr auto; gap: 1px 12px; margin: 0; font-size: 14px; }
        dt { color: var(--soft); } dd { margin: 0; text-align: right; font-variant-numeric: tabular-nums; }
        .problem { color: var(--bad); font-size: 13px; margin: 6px 0 0; overflow-wrap: anywhere; }
        #summary.warn { font-weight: 600; }
        #problems { list-style: none; margin: 0; padding: 0; background: var(--card); border: 1px solid var(--line); border-radius: 8px; }
        #problems li { display: flex; gap: 2px 12px; padding: 7px 14px; font-size: 14px; border-top: 1px solid var(--line); }
        #problems li:first-child { border-top: 0; } #problems b { flex: 0 0 68px; } #problems span { flex: 1; overflow-wrap: anywhere; }
        #problems a { color: var(--lead); }
        @media (max-width: 500px) { #problems li { flex-wrap: wrap; justify-content: space-between; } #problems span { order: 1; flex-basis: 100%; } }
        input { width: 100%; max-width: 320px; font: inherit; color: inherit; background: var(--card); padding: 6px 10px;
          border: 1px solid var(--line); border-radius: 6px; }
        .scroll { overflow-x: auto; margin-top: 10px; background: var(--card); border: 1px solid var(--line); border-radius: 8px; }
        table { border-collapse: collapse; width: 100%; font-size: 14px; }
        th, td { text-align: left; padding: 6px 12px; border-bottom: 1px solid var(--line); vertical-align: top; }
        tr:last-child td { border-bottom: 0; } th { color: var(--soft); font-weight: 500; white-space: nowrap; }
        td.n { text-align: right; font-variant-numeric: tabular-nums; white-space: nowrap; }
        .member { display: inline-block; margin: 0 10px 2px 0; white-space: nowrap; } .leader { color: var(--lead); font-weight: 600; }
        .depth { display: block; white-space: nowrap; font-variant-numeric: tabular-nums; }
        .id { display: block; color: var(--soft); overflow-wrap: anywhere; }
        th.n { text-align: right; } th a { text-decoration: none; } th[aria-sort] { color: var(--ink); font-weight: 600; }
        th[aria-sort="descending"] a::after { content: " ↓"; } th[aria-sort="ascending"] a::after { content: " ↑"; }
        td.name { overflow-wrap: anywhere; min-width: 110px; } td.name a { text-decoration: none; } a:hover { text-decoration: underline; }
        meter { display: block; grid-column: 1 / -1; width: 100%; height: 10px; margin-bottom: 3px; }
        #title { overflow-wrap: anywhere; } #values td.n { font-family: ui-monospace, monospace; font-size: 13px; }
        footer { color: var(--soft); font-size: 13px; padding: 18px 0 40px; } a { color: inherit; }
        </style>
        </head>
        <body>
        <header><h1>Flotilla</h1><span id="summary"></span><span id="now" role="status">asking the nodes …</span></header>
        <main>
        <section id="one" hidden><h2><a href="#" id="back">All clusters</a> › <span id="title"></span></h2>
        <div class="scroll"><table><thead id="servers"></thead><tbody id="values"></tbody></table></div></section>
        <section id="all">
        <section id="trouble" hidden><h2>Problems</h2><ul id="problems"></ul></section>
        <h2>Fleet</h2><div class="tiles" id="tiles"></div>
        <h2>Nodes</h2><div class="nodes" id="nodes"></div>
        <h2>Clusters</h2>
        <input id="search" type="search" placeholder="find a cluster" aria-label="find a cluster">
        <div class="scroll"><table><thead><tr><th data-sort="name"><a>cluster</a></th><th>machine</th>
        <th data-sort="trouble"><a>members, and how far they are behind</a></th><th class="n" data-sort="size"><a>size</a></th>
        <th class="n" data-sort="used"><a>limit</a></th><th class="n" data-sort="loop"><a>event loop</a></th>
        <th class="n">commands/s</th></tr></thead><tbody id="clusters"></tbody></table></div>
        </section>
        <footer><span id="rest"></span> <a href="metrics">metrics</a></footer>
        </main>
        <script>
        "use strict";
        const $ = id => document.getElementById(id);
        // The latest answer, the one of the time before, and the number of the last request.
        let latest = null, before = null, heard = 0, asked = 0, failed = false;
        const opened = Date.now();
        // What is shown is in the address, so that it can be linked.
        const state = () => new URLSearchParams(location.hash.slice(1));
        const link = changes => { const next = state();
          for (const [name, value] of Object.entries(changes)) value ? next.set(name, value) : next.delete(name);
          return "#" + next; };
        const make = (tag, text, name) => {
          const element = document.createElement(tag);
          if (text !== undefined) element.textContent = text;
          if (name) element.className = name;
          return element;
        };
        const whole = n => Math.round(n).toLocaleString("en");
        const bytes = n => { const u = ["B", "KiB", "MiB", "GiB", "TiB"]; let i = 0;
          while (n >= 1024 && i < 4) { n /= 1024; i++; } return (i && n < 100 ? n.toFixed(1) : Math.round(n)) + " " + u[i]; };
        const time = s => s === null ? "–" : s < 0.001 ? Math.round(s * 1e6) + " µs" : s < 1 ? (s * 1e3).toFixed(s < 0.01 ? 1 : 0) + " ms"
          : s.toFixed(1) + " s";
        const percent = r => (r > 0 && r < 0.1 ? (r * 100).toFixed(1) : Math.floor(r * 100)) + " %";
        const age = s => s < 60 ? Math.floor(s) + " s" : s < 3600 ? Math.floor(s / 60) + " min"
          : s < 172800 ? Math.floor(s / 3600) + " h" : Math.floor(s / 86400) + " days";
        const counted = (n, noun) => whole(n) + " " + noun + (n === 1 ? "" : "s");
        const meter = ratio => Object.assign(make("meter"), { low: 0.7, high: 0.85, optimum: 0, value: ratio });
        // Counters begin anew with their node.
        const rate = (now, then, seconds) => then === undefined || seconds <= 0 || now < then ? null : (now - then) / seconds;
        const shown = r => r === null ? "–" : r > 0 && r < 10 ? r.toFixed(1) : whole(r);
        // The upper bound of the bucket in which a share of the commands of the last seconds lies.
        const quantile = (bounds, counts, q) => {
          const total = counts.reduce((a, b) => a + b, 0); if (!total) return null;
          let sum = 0;
          for (let i = 0; i < counts.length; i++) { sum += counts[i]; if (sum >= q * total) return i < bounds.length ? bounds[i] : Infinity; }
        };
        const latency = (node, old) => {
          if (!node.isUp || !node.latencyCounts.length) return [];
          const fits = old && old.latencyCounts.length === node.latencyCounts.length
            && old.latencyCounts.every((n, i) => n <= node.latencyCounts[i]);
          return node.latencyCounts.map((n, i) => fits ? n - old.latencyCounts[i] : 0);
        };
        const bound = s => s === null ? "–" : s === Infinity ? "above 10 s" : "≤ " + time(s);
        function drawProblems(fleet) {
          const items = fleet.problems.map(problem => { const item = make("li");
            item.append(make("b", problem.severity, problem.severity === "failure" ? "bad" : "warn"), make("span", problem.message),
              Object.assign(make("a", "runbook"), { href: "runbook#" + problem.runbook }));
            return item; });
          const rest = fleet.failures + fleet.warnings - items.length;
          if (rest > 0) items.push(make("li", "and " + whole(rest) + " more of the same kinds; flotilla health --output json lists all"));
          $("problems").replaceChildren(...items);
          $("trouble").hidden = !items.length;
        }
        function draw(fleet) {
          // The exporter repeats its answer until it has asked the nodes again.
          fleet.place = location.hash;
          if (latest && latest.time === fleet.time && latest.place === fleet.place) return;
          if (latest && latest.time !== fleet.time) before = latest;
          latest = fleet;
          const seconds = before ? (fleet.time - before.time) / 1000 : 0;
          const old = name => before && before.nodes.find(n => n.name === name);
          const up = fleet.nodes.filter(n => n.isUp), rates = {};
          let commands = 0, known = false, all = [], bounds = [];
          for (const node of up) {
            const then = old(node.name) || {};
            rates[node.name] = { commands: rate(node.commands, then.commands, seconds), queries: rate(node.queries, then.queries, seconds),
              written: rate(node.writtenBytes, then.writtenBytes, seconds), latency: latency(node, then.name ? then : null) };
            if (rates[node.name].commands !== null) { commands += rates[node.name].commands; known = true; }
            if (node.latencyBounds.length) { bounds = node.latencyBounds;
              all = rates[node.name].latency.map((n, i) => n + (all[i] || 0)); }
          }
          drawProblems(fleet);
          // Only nodes report clusters, so the counts are unknown while no node responds.
          const count = (label, n, name) => up.length ? [label, whole(n), n && name] : [label, "unknown", "bad"];
          const tiles = [["nodes up", up.length + " / " + fleet.nodes.length, up.length < fleet.nodes.length && "bad"],
            count("clusters", fleet.clusterCount), count("in trouble", fleet.troubled, fleet.problems.some(p => p.cluster && p.severity === "failure") ? "bad" : "warn"),
            count("without leader", fleet.leaderless, "bad"),
            ["commands/s", known ? shown(commands) : "–"],
            ["commit, median", bound(quantile(bounds, all, 0.5))], ["commit, 99 %", bound(quantile(bounds, all, 0.99))]];
          $("tiles").replaceChildren(...tiles.map(([label, value, name]) => { const tile = make("div", undefined, "tile");
            tile.append(make("b", value, name || ""), make("span", label)); return tile; }));
          $("nodes").replaceChildren(...fleet.nodes.map(node => {
            const card = make("div", undefined, "node" + (node.isUp ? "" : " down")), head = make("h3", node.name);
            head.append(make("small", node.address + (node.release ? " · " + node.release : "")), make("span", node.isUp ? "up" : "down", "mark")); card.append(head);
            if (!node.isUp) { card.append(make("p", node.failure || "it does not answer", "problem")); return card; }
            const list = make("dl"), r = rates[node.name];
            for (const [label, used, all] of [["memory", node.residentBytes, node.memoryLimitBytes],
              ["data in memory", node.stateBytes, node.stateMaxBytes],
              ["disk", node.diskBytes - node.diskFreeBytes, node.diskBytes]])
              if (used >= 0 && all) list.append(make("dt", label), make("dd", bytes(used) + " of " + bytes(all)), meter(used / all));
            if (node.uptimeSeconds >= 0) list.append(make("dt", "uptime"), make("dd", age(node.uptimeSeconds)));
            if (node.connections >= 0) list.append(make("dt", "connections"),
              make("dd", whole(node.connections) + (node.maxConnections ? " of " + whole(node.maxConnections) : "")));
            for (const [label, value] of [["members, leaders", whole(node.servers) + ", " + whole(node.leaders)],
              ["commands/s, queries/s", shown(r.commands) + ", " + shown(r.queries)], ["written/s", r.written === null ? "–" : bytes(r.written)],
              ["last sync", time(node.lastSync)], ["log in memory", bytes(node.memoryBytes)], ["furthest behind", whole(node.lag) + " entries"]])
              list.append(make("dt", label), make("dd", value));
            card.append(list, ...node.problems.map(p => make("p", p, "problem"))); return card;
          }));
          $("clusters").replaceChildren(...fleet.clusters.map(cluster => {
            const row = make("tr"), members = make("td");
            for (const m of cluster.members) {
              const bad = m.state === "halted" || m.state === "lost" || m.note;
              const text = m.state === "leader" ? m.node + " leads" : m.node + (m.state === "follower" ? "" : " " + m.state)
                + (m.lag === undefined || m.lag === null ? "" : " +" + whole(m.lag));
              const span = make("span", text, "member" + (bad ? " bad" : m.state === "leader" ? " leader" : m.lag > 1000 ? " warn" : ""));
              if (m.note) span.title = m.note;
              members.append(span);
            }
            for (const node of cluster.missingNodes) members.append(make("span", node + " missing", "member bad"));
            if (!cluster.leader) members.append(make("span", "no leader", "member bad"));
            if (cluster.shortage) members.append(make("p", cluster.shortage, "problem"));
            if (cluster.usedRatio >= 1) members.append(make("span", "full", "member bad"));
            const then = before && before.clusters.find(c => c.name === cluster.name && c.id === cluster.id);
            const name = make("td", undefined, "name" + (cluster.isFailing ? " bad" : cluster.hasTrouble ? " warn" : ""));
            name.append(Object.assign(make("a", cluster.name), { href: link({ cluster: cluster.name }) }));
            if (cluster.id) name.append(make("small", cluster.id, "id"));
            const machine = make("td", cluster.machine);
            if (cluster.queueDepth >= 0) machine.append(make("small", counted(cluster.queueDepth, "message"), "depth"),
              make("small", counted(cluster.deadLetters || 0, "dead letter"), "depth" + (cluster.deadLetters ? " warn" : "")));
            if (cluster.oldestReadySeconds > 0) machine.append(make("small", "oldest ready for " + age(cluster.oldestReadySeconds), "depth"));
            row.append(name, machine, members, make("td", bytes(cluster.bytes), "n"),
              make("td", cluster.limitBytes ? percent(cluster.usedRatio) + " of " + bytes(cluster.limitBytes) : "–",
                "n" + (cluster.usedRatio >= 1 ? " bad" : cluster.usedRatio > 0.8 ? " warn" : "")),
              make("td", cluster.loopRatio ? percent(cluster.loopRatio) : "–", "n" + (cluster.loopRatio > 0.5 ? " warn" : "")),
              make("td", shown(rate(cluster.commands, then ? then.commands : undefined, seconds)), "n"));
            return row;
          }));
          $("rest").textContent = fleet.clusters.length < fleet.matching ? "the first " + whole(fleet.clusters.length) + " of "
            + whole(fleet.matching) + " clusters;" : "";
        }
        function drawCluster(name, cluster) {
          const line = (tag, label, cells) => { const row = make("tr"); row.append(make(tag, label), ...cells); return row; };
          const facts = (label, text, name) => cluster.servers.some(text)
            ? [line("td", label, cluster.servers.map(server => make("td", text(server) || "", name)))] : [];
          $("title").textContent = name;
          $("rest").textContent = "";
          $("servers").replaceChildren(line("th", cluster.servers.length ? "member on" : "No node that answers has a member.",
            cluster.servers.map(server => make("th", server.node, "n"))));
          $("values").replaceChildren(...facts("state", s => s.state, "n"), ...facts("note", s => s.note, "bad"),
            ...facts("cluster identity", s => s.clusterID, "n"), ...cluster.values.map(value => {
              const text = n => n === null ? "–" : /_bytes(_max|_total)?$/.test(value.name) ? bytes(Number(n))
                : value.name.includes("_nanoseconds") ? time(n / 1e9) : BigInt(n).toLocaleString("en");
              const label = value.name.replace("_nanoseconds", "").replaceAll("_", " ");
              return Object.assign(line("td", label, value.numbers.map(n => make("td", text(n), "n"))), { title: value.help });
            }));
        }
        async function ask(path, query) {
          const text = Object.entries(query).map(([name, value]) => name + "=" + encodeURIComponent(value)).join("&");
          const answer = await fetch(path + "?" + text, { cache: "no-store", signal: AbortSignal.timeout(60000) });
          if (!answer.ok) throw new Error("status " + answer.status);
          return answer.json();
        }
        async function look() {
          const number = ++asked, wanted = state(), name = wanted.get("cluster"), heads = [...document.querySelectorAll("[data-sort]")];
          const sort = heads.map(head => head.dataset.sort).find(each => each === wanted.get("sort")) || "trouble";
          for (const head of heads) {
            head.firstChild.href = link({ sort: head.dataset.sort });
            head.ariaSort = head.dataset.sort !== sort ? null : sort === "name" ? "ascending" : "descending";
          }
          $("back").href = link({ cluster: "" });
          try {
            const [fleet, cluster] = await Promise.all([ask("fleet.json", { search: wanted.get("search") || "", sort }),
              name && ask("cluster.json", { name })]);
            // A slow answer must not replace that to a later request.
            if (number !== asked) return;
            draw(fleet);
            if (name) drawCluster(name, cluster);
            $("one").hidden = !name;
            $("all").hidden = !!name;
            heard = Date.now();
            failed = false;
          } catch (error) {
            console.warn(error);
            if (number === asked) failed = true;
          }
          drawHeadline();
        }
        function headline(fleet) {
          const warnings = fleet.warnings ? counted(fleet.warnings, "warning") : "";
          if (fleet.failures) return ["not healthy: " + counted(fleet.failures, "failure") + (warnings && ", " + warnings), "bad"];
          return warnings ? ["healthy, with " + warnings, "warn"] : ["healthy", ""];
        }
        // A timer also calls this function, because a request to a frozen exporter neither succeeds nor fails.
        function drawHeadline() {
          const age = Math.round((Date.now() - (heard || opened)) / 1000), isStale = failed || age >= 8;
          if (!heard && !isStale) return;
          [$("summary").textContent, $("summary").className] = isStale ? ["the state of the fleet is unknown", "bad"] : headline(latest);
          document.body.classList.toggle("stale", isStale);
          const text = isStale ? "the exporter has not answered for " + age + " s" : new Date(latest.time).toLocaleTimeString();
          if ($("now").textContent !== text) $("now").textContent = text;
        }
        const follow = () => { $("search").value = state().get("search") || ""; };
        $("search").addEventListener("input", () => { history.replaceState(null, "", link({ search: $("search").value })); look(); });
        addEventListener("hashchange", () => { follow(); look(); });
        document.addEventListener("visibilitychange", () => { if (!document.hidden) look(); });
        setInterval(() => { if (!document.hidden) drawHeadline(); }, 1000);
        follow();
        (async () => { for (;;) { await look(); await new Promise(r => setTimeout(r, document.hidden ? 10000 : 2000)); } })();
        </script>
        </body>
        </html>

        """#
}
