import Foundation
import Synchronization

/// Ports for nodes that must know each other's before they start.
public enum FreePorts {
    /// Why there are none.
    public struct Failure: Error, CustomStringConvertible {
        public var description: String
    }

    /// Tests run beside each other, and a port is free until its process has started: none is given twice, or the nodes
    /// of two tests would take each other for their own.
    private static let given = Mutex<Set<UInt16>>([])

    /// Different ports that nobody uses now. They are below those that the system gives to connections, so that none of
    /// these takes one before its process does.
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
        // A process that another test starts now has a copy of this socket until it executes its program. With this
        // option, the copy does not keep a server from listening on the port.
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
