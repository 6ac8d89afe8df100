import FlotillaEmbeddedKit
import Hummingbird
import Logging

func routes(_ store: StoreService) -> Router<BasicRequestContext> {
    let router = Router().add(middleware: FlotillaErrors())
    router.post("shops/:tenant/stock/:item") { request, context in
        let (tenant, item) = (try context.name("tenant"), try context.name("item"))
        let count = try request.uri.queryParameters.require("count", as: UInt16.self)
        let shop = try await store.client.create("shop-\(tenant)", of: Shop.self)
        try await store.keyValue.put("tenants/\(tenant)", shop.name.description)
        return try await shop.reply(to: .restock(item: item, count: count))
    }
    router.post("shops/:tenant/orders/:item") { _, context in
        let shop = try store.client.cluster("shop-\(context.name("tenant"))", of: Shop.self)
        return try await shop.reply(to: .order(item: try context.name("item")))
    }
    router.get("shops/:tenant") { _, context in
        try await store.client.cluster("shop-\(context.name("tenant"))", of: Shop.self).query(Nothing())
    }
    router.get("dispatcher") { _, _ in try await store.client.locks("locks").holder(of: "dispatcher")?.name }
    return router
}

extension Shop: ResponseEncodable {}

extension ClusterClient<Shop> {
    fileprivate func reply(to command: Shop.Command) async throws -> String {
        guard let number = try await process(command).reply else { throw HTTPError(.conflict) }
        return "\(number)\n"
    }
}

extension RequestContext {
    /// Returns a parameter of the URL path. The value is untrusted, so it is validated before it is used in a cluster
    /// name or a log message.
    fileprivate func name(_ parameter: String) throws -> String {
        let text = try parameters.require(parameter)
        guard text.wholeMatch(of: /[a-z0-9]{1,32}/.matchingSemantics(.unicodeScalar)) != nil else {
            throw HTTPError(.badRequest, message: "the \(parameter) must be 1 to 32 lowercase letters or digits")
        }
        return text
    }
}

/// Converts a `FlotillaError` to an HTTP status. 503 means that the failed command was not applied and can be retried,
/// and 504 means that the command may have been applied.
private struct FlotillaErrors: RouterMiddleware {
    typealias Context = BasicRequestContext

    func handle(
        _ request: Request, context: Context, next: (Request, Context) async throws -> Response
    ) async throws -> Response {
        do { return try await next(request, context) } catch let error as FlotillaError {
            if error.code == .unknownCluster { throw HTTPError(.notFound) }
            context.logger.warning("\(error)")
            throw HTTPError(error.fate == .notApplied ? .serviceUnavailable : .gatewayTimeout)
        }
    }
}
