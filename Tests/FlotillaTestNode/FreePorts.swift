import Foundation
import Synchronization
import TestSupport

/// Finds free TCP ports for test nodes that must know each other's addresses before they start.
///
/// A port is free until its node starts, and again while the node restarts. A concurrent test must not get the same
/// port, or the nodes of the two tests would connect to each other.
package enum FreePorts {
    /// The error that is thrown if not enough free ports can be found.
    package struct Failure: Error, CustomStringConvertible {
        package var description: String
    }

    /// The ports that this process has handed out or tried.
    private static let given = Mutex<Set<UInt16>>([])

    /// The file that all test processes of this user share, including those of the Python suites. A process locks the
    /// byte at the offset of each port that it has taken, until the process exits.
    private static let claims = open("/tmp/flotilla-test-ports-\(getuid())", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)

    /// Returns `count` distinct ports that are currently unused. The ports are below the system's ephemeral range, so
    /// that no outgoing connection takes a port before its node starts.
    package static func find(_ count: Int) throws -> [UInt16] {
        var ports: [UInt16] = []
        for _ in 0..<1_000 where ports.count < count {
            let port = UInt16.random(in: 10_000..<32_000)
            if try claim(port), try isFree(port) { ports.append(port) }
        }
        guard ports.count == count else { throw Failure(description: "no free ports") }
        return ports
    }

    private static func claim(_ port: UInt16) throws -> Bool {
        guard claims >= 0 else { throw Failure(description: "the file of claimed ports in /tmp cannot be opened") }
        // The mutex also protects the offset of `claims`.
        return given.withLock {
            $0.insert(port).inserted && lseek(claims, off_t(port), SEEK_SET) >= 0 && lockf(claims, F_TLOCK, 1) == 0
        }
    }

    private static func isFree(_ port: UInt16) throws -> Bool {
        let descriptor = try Sockets.tcp()
        defer { close(descriptor) }
        // Set `SO_REUSEADDR`, because a process that another test forks now inherits this socket until it calls `exec`.
        // With the option, the inherited socket does not prevent a server from listening on the port.
        var on: Int32 = 1
        return setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size)) == 0
            && Sockets.bind(descriptor, toLoopbackPort: port)
    }
}
