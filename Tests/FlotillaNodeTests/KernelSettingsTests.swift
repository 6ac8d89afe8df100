import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Foundation
import TestSupport
import Testing

@testable import FlotillaNode

/// Tests the validation of kernel settings that only an application that embeds a node can set.
@Suite(.timeLimit(.minutes(1)), .realTime) struct KernelSettingsTests {
    private typealias Change = (inout KernelConfiguration) -> Void

    /// Starts a node with the changed settings, and stops it again.
    ///
    /// - Returns: The error with which the node refuses to start, or `nil` if it starts.
    private func refusal(_ change: Change) async throws -> StorageError? {
        let path = NSTemporaryDirectory() + "flotilla-settings-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        let node = try EmbeddedNode.make("n1", in: path, machines: MachineRegistry()) { configuration in
            configuration.kernel.commandBytes = 10_000
            configuration.walFileBytes = 1 << 20
            change(&configuration.kernel)
        }
        let running = Task { try await node.run() }
        do { _ = try await node.address() } catch {
            _ = await running.result
            guard let refusal = error as? StorageError else { throw error }
            return refusal
        }
        running.cancel()
        _ = await running.result
        return nil
    }

    @Test func `an invalid setting is rejected with its name and value`() async throws {
        let senseless: [(text: String, change: Change)] = [
            ("kernel.discardedDays is -1", { $0.discardedDays = -1 }),
            ("kernel.logTail is -1", { $0.logTail = -1 }),
            ("kernel.snapshotInterval is -1", { $0.snapshotInterval = -1 }),
            ("kernel.checkpointInterval is -1", { $0.checkpointInterval = -1 }),
            ("kernel.comparedStateInterval is -1", { $0.comparedStateInterval = -1 }),
            ("kernel.clusters[\"jobs-*\"].logTail is -1", { $0.clusters["jobs-*", default: .init()].logTail = -1 }),
            ("kernel.incomingSnapshots is 0", { $0.incomingSnapshots = 0 }),
            ("kernel.memoryTableBytes is 0", { $0.memoryTableBytes = 0 }),
            ("kernel.deletionsMax is 0", { $0.deletionsMax = 0 }),
            ("kernel.raft.electionTimeout is 0.0 seconds", { $0.raft.electionTimeout = .zero }),
            ("kernel.readPatience is -1.0 seconds", { $0.readPatience = .seconds(-1) }),
            ("kernel.pingInterval is 5.0 seconds", { $0.pingInterval = .seconds(5) }),
            ("kernel.redialDelay begins with 0.0 seconds", { $0.redialDelay = .zero...(.seconds(1)) }),
            ("kernel.rebuildAfter is -1.0 seconds", { $0.rebuildAfter = .seconds(-1) }),
        ]
        for (text, change) in senseless {
            let refusal = try await refusal(change)
            #expect(refusal?.code == .setting, "\(text)")
            #expect(refusal?.message.contains("\(text)") == true, "\(refusal?.message ?? "no refusal")")
        }
    }

    @Test func `extreme but valid settings are accepted`() async throws {
        let refusal = try await refusal { kernel in
            kernel.discardedDays = .max
            kernel.logTail = 0
            kernel.comparedEntries = 0
            kernel.sessionsPerCluster = 0
            kernel.memoryTableBytes = .max
            kernel.readPatience = .seconds(Int64.max)
            kernel.startGrace = .zero
            kernel.rebuildAfter = nil
        }
        #expect(refusal == nil)
    }

    /// A node closes the connection to a peer that sends an oversized frame, so a lagging member would never catch up.
    @Test func `the size of an AppendEntries is capped to fit into a frame, regardless of the settings`() throws {
        let node = try EmbeddedNode.make("n1", in: "/none", machines: MachineRegistry()) { configuration in
            configuration.kernel.raft.appendBytes = .max
        }
        let kernel = node.configuration.kernelConfiguration(for: WALSettings(directory: "/none"))
        #expect(kernel.raft.appendBytes < Limits.frameBytes)
    }

    @Test(arguments: [(460, [0, 0, 2]), (3_072, [4, 2, 7]), (100_000, [4, 8, 7])])
    func `a small disk limits the numbers of retained and preallocated WAL files`(mebibytes: Int, files: [Int]) throws {
        let configuration = try EmbeddedNode.make("n1", in: "/none", machines: MachineRegistry()) {
            $0.kernel = KernelConfiguration()
        }.configuration
        var log = configuration.walSettings(in: NSTemporaryDirectory())
        try #require(log.diskBytes != nil)
        (log.diskBytes, log.fileBytes, log.preparedFiles) = (UInt64(mebibytes) << 20, 64 << 20, 2)
        let kernel = configuration.kernelConfiguration(for: log)
        #expect([kernel.logFilesBehind, kernel.extraLogFiles, log.maxPreparedFiles] == files)

        var explicit = configuration
        explicit.kernel.logFilesBehind = 6
        #expect(explicit.kernelConfiguration(for: log).logFilesBehind == 6)
    }
}
