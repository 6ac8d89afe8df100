import FlotillaKit
import Foundation
import Hummingbird
import Metrics

/// Compiles only if FlotillaKit is sufficient for a client, and does not conflict with the other imports.
enum ClientKitUse {
    struct Uploads: CodableMachine {
        enum Problem: Error, FlotillaCodable { case duplicate }
        static var versions: ClosedRange<MachineVersion> { 0...0 }
        var times: TreeDictionary<UUID, Date> = [:]
        var indexes: TreeSet<LogIndex> = []
        init(configuration: MachineConfiguration) {}

        mutating func apply(_ id: UUID, at context: ApplyContext, effects: inout Effects) -> Result<Data, Problem> {
            indexes.insert(context.index)
            return times.updateValue(context.time.date, forKey: id) == nil ? .success(Data()) : .failure(.duplicate)
        }
        func answer(_ id: UUID, at context: QueryContext) -> Date? { times[id] }
    }

    static func countVisit(_ client: FlotillaClient, failures: Counter) async throws {
        do {
            let visits = try await client.create("visits", of: CounterMachine.self)
            print(try await visits.add(1), try await visits.value())
        } catch let error as FlotillaError where error.fate == .notApplied && error.code == .busy {
            failures.increment()
        }
    }

    static func connectWithTLS() throws -> FlotillaClient {
        var configuration = ClientConfiguration()
        configuration.certsDirectory = "certs"
        return try FlotillaClient(to: "app-1:7401", configuration: configuration)
    }

    static func members(of tree: ClusterClient<Tree>) async throws -> MemberList { try await tree.members() }
}
