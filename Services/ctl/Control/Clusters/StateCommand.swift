import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct StateCommand: OperatorCommand {
    static let configuration = CommandConfiguration(
        commandName: "state", abstract: "Prints a cluster's state as JSON.",
        discussion: """
            A member takes a snapshot, which is printed as one line, and may then compact its log. If no member can, for example because the cluster is \
            halted, the latest snapshot is printed, followed by one line for each later log entry. Data that is not encoded \
            with Codable is shown in hexadecimal.
            """)

    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let name = try global.clusterName()
        try await global.withClient(context) { client in
            let members = try await InspectedMember.all(of: name, client)
            var failure: FlotillaError?
            for member in members {
                do { try await client.takeSnapshot(of: member.place) } catch let error as FlotillaError
                    where error.code != .forbidden
                {
                    guard error.code != .timeout else {
                        throw ControlFailure(error).following(
                            "the snapshot is not written yet; pass a longer --timeout")
                    }
                    failure = failure ?? error
                    continue
                }
                if !member.isLeader { context.note("showing the state of \(member.place.id), which is not the leader") }
                return try await member.printSnapshot(from: member.firstChunk(), to: context.output)
            }
            let (member, chunk) = try await InspectedMember.first(of: members) { try await $0.firstChunk() }
            context.note("showing the latest snapshot and the entries after it: \(failure?.message ?? "")")
            try await member.printSnapshot(from: chunk, to: context.output)
            let first = chunk.name.index.next
            try await member.printLog(from: member.read(from: first), first: first, last: nil, context)
        }
    }
}

struct LogCommand: OperatorCommand {
    static let configuration = CommandConfiguration(
        commandName: "log", abstract: "Prints a cluster's committed log entries as JSON, one per line.",
        discussion: "Commands that are not encoded with Codable are shown in hexadecimal.")

    @Option(help: ArgumentHelp("The first entry (default: the oldest that is not compacted).", valueName: "index"))
    var from: UInt64?
    @Option(help: ArgumentHelp("The last entry (default: the newest).", valueName: "index")) var to: UInt64?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard [from, to].allSatisfy({ (1...Limits.position).contains($0 ?? 1) }), from ?? 1 <= to ?? .max else {
            throw ValidationError("--from and --to must be log indexes from 1 on, and --from must not exceed --to")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let name = try global.clusterName()
        try await global.withClient(context) { client in
            let members = try await InspectedMember.all(of: name, client)
            let (member, (first, read)) = try await InspectedMember.first(of: members) { member in
                let first = if let from { LogIndex(from) } else { try await member.oldestEntry() }
                return (first, try await member.read(from: first))
            }
            if !member.isLeader {
                context.note(
                    "showing the log of \(member.place.id), which is not the leader and may lack later entries")
            }
            guard first.rawValue <= to ?? .max, from == nil || first <= read.committed else {
                throw ControlFailure(
                    ControlFailure.refused,
                    "the committed log of \(member.place.id) has entries \(read.first) to \(read.committed)",
                    code: .notFound)
            }
            try await member.printLog(from: read, first: first, last: to.map { LogIndex($0) }, context)
        }
    }
}
