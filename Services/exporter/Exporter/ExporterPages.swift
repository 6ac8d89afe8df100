import FlotillaServing
import FlotillaWire
import Foundation
import Hummingbird
import Logging
import NIOCore

/// The exporter's HTTP endpoints.
struct ExporterPages: Sendable {
    let watcher: FleetWatcher
    let details: DetailFilter

    /// Adds the routes: `/metrics` for Prometheus, and `/`, `/fleet.json`, `/cluster.json` and `/runbook` for the
    /// status page.
    func add(to router: Router<BasicRequestContext>) {
        router.get("/metrics") { request, _ in
            let format = MetricsText.Format(accept: request.headers[.accept])
            let asked = request.uri.queryParameters[values: "details"].joined(separator: ",")
            let isAsked = request.uri.queryParameters.has("details")
            let details = isAsked ? DetailFilter(pattern: asked, limit: details.limit) : details
            let metrics = FleetMetrics(fleet: await watcher.fleet(), details: details)
            return Response.text(metrics.text(format), type: format.contentType)
        }
        let views = FleetViews { await watcher.fleet() }
        router.get("/fleet.json") { request, _ in
            let search = request.uri.queryParameters["search"].map { String($0) } ?? ""
            guard let order = FleetView.Order(rawValue: String(request.uri.queryParameters["sort"] ?? "trouble")) else {
                throw HTTPError(.badRequest, message: "sort is not one of trouble, name, size, used, loop")
            }
            return try Self.json(await views.current().view.page(search: search, order: order))
        }
        router.get("/cluster.json") { request, _ in
            let name = request.uri.queryParameters["name"].map { String($0) } ?? ""
            return try Self.json(ClusterValues(named: name, in: await views.current().fleet))
        }
        router.get("/runbook") { _, _ in Response.text(RunbookPage.html, type: "text/html; charset=utf-8") }
        router.get("/") { _, _ in Response.text(FleetPage.html, type: "text/html; charset=utf-8") }
    }

    private static func json(_ value: some Encodable) throws -> Response {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return Response.text(
            String(decoding: try encoder.encode(value), as: UTF8.self), type: "application/json; charset=utf-8")
    }
}
