import Foundation
import Synchronization

/// Finds free TCP ports for test nodes that must know each other's addresses before they start.
public enum FreePorts {
    /// The error that is thrown if not enough free ports can be found.
    public struct Failure: Error, CustomStringConvertible {
        public var description: String
    }

    /// The ports that have been handed out or tried. A port stays free until its node starts, so a concurrent test must
    /// not get the same port, or the nodes of the two tests would connect to each other.
    private static let given = Mutex<Set<UInt16>>([])

    /// Returns `count` distinct ports that are currently unused. The ports are below the system's ephemeral range, so
    /// that no outgoing connection takes a port before its node starts.
    public static func find(_ count: Int) throws -> [UInt16] {
        var held: [Int32] = []
        defer { for descriptor in held { close(descriptor) } }
        var ports: [UInt16] = []
        for _ in 0..<1_000 where ports.count < count {
            let port = UInt16.random(in: 10_000..<32_000)
            guard given.withLock({ $0.insert(port).inserted }) else { continue }
            let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
            guard descriptor >= 0 else { throw Failure(description: "no socket: \(errno)") }
            held.append(descriptor)
            if isFree(port, descriptor) { ports.append(port) }
        }
        guard ports.count == count else { throw Failure(description: "no free ports") }
        return ports
    }

    private static func isFree(_ port: UInt16, _ descriptor: Int32) -> Bool {
        // Set `SO_REUSEADDR`, because a process that another test forks now inherits this socket until it calls `exec`.
        // With the option, the inherited socket does not prevent a server from listening on the port.
        var on: Int32 = 1
        guard setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size)) == 0 else {
            return false
        }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        return withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                bind(descriptor, pointer, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
