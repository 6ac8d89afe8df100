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

/// Resolves host names.
///
/// It uses the system's resolver, which knows more than name servers, for example `/etc/hosts`. That call blocks, for
/// 20 seconds or longer if a name server does not answer. So each name is resolved on a thread of its own, and a slow
/// one delays no other.
package final class HostNames: Sendable {
    /// A host and a port.
    struct Place: Hashable, Sendable {
        var host: String
        var port: Int
    }

    typealias Answer = Result<[SocketAddress], HostNameError>

    private struct State {
        /// The last result for each place.
        var known: [Place: [SocketAddress]] = [:]
        /// The promises that wait for running look-ups.
        var waiting: [Place: [EventLoopPromise<[SocketAddress]>]] = [:]
    }

    /// The instance for the whole process.
    package static let system = HostNames()

    /// The most look-ups at a time. Each needs a thread.
    static let lookUpsMax = 64
    /// The most places whose addresses are remembered.
    private static let knownMax = 4_096

    private let state = Mutex(State())
    private let patience: TimeAmount
    private let lookUp: @Sendable (Place) -> Answer

    /// - Parameters:
    ///   - patience: how long a look-up may take if no earlier result is known.
    ///   - lookUp: resolves a host. May block.
    init(
        patience: TimeAmount = .milliseconds(1_500), lookUp: @escaping @Sendable (Place) -> Answer = HostNames.askSystem
    ) {
        self.patience = patience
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
        // With known addresses, wait only briefly: they are probably still right.
        loop.scheduleTask(in: isKnown ? min(patience, .milliseconds(100)) : patience) {
            self.giveUp(
                promise, place, "no name server has responded within \(self.patience.nanoseconds / 1_000_000) ms")
        }
        return promise.futureResult
    }

    private func found(_ answer: Answer, for place: Place) {
        let waiting = state.withLock { state in
            if case .success(let addresses) = answer {
                if state.known.count >= Self.knownMax { state.known = [:] }
                state.known[place] = addresses
            }
            return state.waiting.removeValue(forKey: place) ?? []
        }
        for promise in waiting {
            // A promise that has timed out is completed already, and ignores this.
            switch answer {
            case .success(let addresses): promise.succeed(addresses)
            case .failure(let error): giveUp(promise, place, error.reason)
            }
        }
    }

    /// Completes a promise with the last known addresses, or with the error if there are none.
    private func giveUp(_ promise: EventLoopPromise<[SocketAddress]>, _ place: Place, _ reason: String) {
        if let known = state.withLock({ $0.known[place] }) {
            promise.succeed(known)
        } else {
            promise.fail(HostNameError(host: place.host, reason: reason))
        }
    }
}

/// No address is known for a name.
package struct HostNameError: Error, Equatable, CustomStringConvertible {
    package var host: String
    package var reason: String
    package var description: String { "the name \(host) can't be resolved: \(reason)" }
}

extension HostNames {
    /// Calls the system's resolver. Blocks.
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
            // The family tells the type of the address.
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
