import FlotillaSecurity
import Foundation
import Hummingbird
import Synchronization

/// Middleware that requires a password through HTTP Basic authentication. Any user name is accepted.
final class PasswordGate: RouterMiddleware {
    private let password: Mutex<PagePassword>

    init(_ password: PagePassword) { self.password = Mutex(password) }

    /// Replaces the password.
    func use(_ new: PagePassword) { password.withLock { $0 = new } }

    func handle(
        _ request: Request, context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        let password = password.withLock { $0 }
        if let given = Self.password(in: request.headers[.authorization]), password.matches(given) {
            return try await next(request, context)
        }
        var refusal = Response.text("a password is needed\n", status: .unauthorized)
        refusal.headers[.wwwAuthenticate] = #"Basic realm="Flotilla", charset="UTF-8""#
        return refusal
    }

    /// Returns the password in an `Authorization` header: the bytes after the user name and the colon.
    private static func password(in header: String?) -> [UInt8]? {
        let words = header?.split(separator: " ") ?? []
        guard words.count == 2, words[0].lowercased() == "basic", let pair = Data(base64Encoded: String(words[1])),
            let colon = pair.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return Array(pair[colon...].dropFirst())
    }
}
