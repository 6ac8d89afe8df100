import Dispatch
import NIOCore
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Resolves host names without blocking an event loop.
///
/// The class uses the system's resolver, which also consults sources other than DNS, such as `/etc/hosts`. That
/// resolver blocks for 20 seconds or longer if a name server does not respond. Each name is therefore resolved on a
/// separate thread, so that a slow lookup does not delay other lookups.
package final class HostNames: Sendable {
    /// A host and a port.
    struct Place: Hashable, Sendable {
        var host: String
        var port: Int
    }

    typealias Answer = Result<[SocketAddress], HostNameError>

    private struct State {
        /// The most recently resolved addresses of each host and port.
        var known: [Place: [SocketAddress]] = [:]
        /// The promises that are waiting for each lookup in progress.
        var waiting: [Place: [EventLoopPromise<[SocketAddress]>]] = [:]

        /// Returns the last known addresses, or the error if there are none.
        func fallback(for place: Place, _ reason: String) -> Result<[SocketAddress], any Error> {
            known[place].map { .success($0) } ?? .failure(HostNameError(host: place.host, reason: reason))
        }
    }

    /// The shared instance for the whole process.
    package static let system = HostNames()

    /// The maximum number of concurrent lookups. Each lookup occupies a thread.
    static let lookUpsMax = 64
    /// The maximum number of entries in the cache of resolved addresses.
    private static let knownMax = 4_096

    private let state = Mutex(State())
    private let timeout: TimeAmount
    private let lookUp: @Sendable (Place) -> Answer

    /// Creates a resolver with an empty cache.
    ///
    /// - Parameters:
    ///   - timeout: How long to wait for a lookup if no earlier result is cached.
    ///   - lookUp: Resolves a host name. The closure may block.
    init(
        timeout: TimeAmount = .milliseconds(1_500), lookUp: @escaping @Sendable (Place) -> Answer = HostNames.askSystem
    ) {
        self.timeout = timeout
        self.lookUp = lookUp
    }

    /// Resolves a host. If that takes too long or fails, returns the last known addresses.
    func addresses(of place: Place, on loop: any EventLoop) -> EventLoopFuture<[SocketAddress]> {
        let promise = loop.makePromise(of: [SocketAddress].self)
        let (isFirst, isKnown) = state.withLock { state -> (Bool?, Bool) in
            let isKnown = state.known[place] != nil
            if state.waiting[place] != nil {
                state.waiting[place]?.append(promise)
                return (false, isKnown)
            }
            guard state.waiting.count < Self.lookUpsMax else { return (nil, isKnown) }
            state.waiting[place] = [promise]
            return (true, isKnown)
        }
        guard let isFirst else {
            giveUp(promise, place, "\(Self.lookUpsMax) other names are being looked up")
            return promise.futureResult
        }
        if isFirst {
            DispatchQueue(label: "flotilla-name").async { self.found(self.lookUp(place), for: place) }
        }
        // If cached addresses exist, wait only briefly for the lookup, because those addresses are probably still
        // correct.
        let timer = loop.scheduleTask(in: isKnown ? min(timeout, .milliseconds(100)) : timeout) {}
        // The timer also completes, with an error, if the event loop shuts down first.
        timer.futureResult.whenComplete { _ in
            self.giveUp(
                promise, place, "no name server has responded within \(self.timeout.nanoseconds / 1_000_000) ms")
        }
        return promise.futureResult
    }

    /// Records the result of a lookup, and completes the promises that still wait. Runs on the lookup's thread.
    private func found(_ answer: Answer, for place: Place) {
        state.withLock { state in
            let result: Result<[SocketAddress], any Error>
            switch answer {
            case .success(let addresses):
                if state.known.count >= Self.knownMax { state.known = [:] }
                state.known[place] = addresses
                result = .success(addresses)
            case .failure(let error): result = state.fallback(for: place, error.reason)
            }
            // Holding the lock is safe, because the promises' callbacks run on their event loops.
            for promise in state.waiting.removeValue(forKey: place) ?? [] { promise.completeWith(result) }
        }
    }

    /// Completes a promise with the last known addresses, or with the error if there are none. The lookup's thread no
    /// longer uses the promise, whose event loop may have shut down by the time the lookup ends.
    private func giveUp(_ promise: EventLoopPromise<[SocketAddress]>, _ place: Place, _ reason: String) {
        let result = state.withLock { state in
            state.waiting[place]?.removeAll { $0.futureResult === promise.futureResult }
            return state.fallback(for: place, reason)
        }
        promise.completeWith(result)
    }
}

/// The error for a host name that could not be resolved and has no cached addresses.
package struct HostNameError: Error, Equatable, CustomStringConvertible {
    package var host: String
    package var reason: String
    package var description: String { "the name \(host) can't be resolved: \(reason)" }
}

extension HostNames {
    /// Resolves a host name with `getaddrinfo`, blocking the calling thread.
    @Sendable static func askSystem(_ place: Place) -> Answer {
        var hints = addrinfo()
        #if canImport(Glibc)
            hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        #else
            hints.ai_socktype = SOCK_STREAM
        #endif
        var first: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(place.host, String(place.port), &hints, &first)
        guard code == 0 else {
            return .failure(HostNameError(host: place.host, reason: String(cString: gai_strerror(code))))
        }
        defer { freeaddrinfo(first) }
        var addresses: [SocketAddress] = []
        var next = first
        while let info = next?.pointee {
            // Rebinding the pointer is safe, because `ai_family` identifies the type of the address structure.
            if let address = info.ai_addr {
                switch info.ai_family {
                case AF_INET:
                    address.withMemoryRebound(to: sockaddr_in.self, capacity: 1) {
                        addresses.append(SocketAddress($0.pointee, host: place.host))
                    }
                case AF_INET6:
                    address.withMemoryRebound(to: sockaddr_in6.self, capacity: 1) {
                        addresses.append(SocketAddress($0.pointee, host: place.host))
                    }
                default: break
                }
            }
            next = info.ai_next
        }
        guard !addresses.isEmpty else { return .failure(HostNameError(host: place.host, reason: "it has no address")) }
        return .success(addresses)
    }
}
