import Flotilla
import Foundation

/// A key-value cluster whose keys are overwritten and deleted, with a record of each write's log index for checking
/// restores.
@MainActor final class SoakStore {
    /// The parameters of a store's load: its number of keys, the range of value sizes, and the number of writers.
    struct Load {
        let name: String
        let keys: Int
        let sizes: ClosedRange<Int>
        let writers: Int
    }

    /// A put or a deletion of one key.
    private struct Write {
        /// The value's sequence number and size; `nil` for a deletion.
        let value: (number: Int, size: Int)?
        let sentAt: Date
        /// The write's log index and acknowledgement time. `nil` while the write is in flight or if its outcome is
        /// unknown, in which case it may be applied at any later time.
        var answer: (index: UInt64, at: Date)?
    }

    let load: Load
    var name: String { load.name }
    /// The log index and acknowledgement time of each acknowledged write, in the order of the acknowledgements.
    private(set) var acknowledged: [(index: UInt64, at: Date)] = []

    private let stage: SoakStage
    private let client: FlotillaClient
    /// The writes of each key, in order. Each key has only one writer.
    private var writes: [[Write]]
    private var count = 0
    /// Incompressible random bytes from which the values are taken.
    private let noise: [UInt8]

    init(_ load: Load, client: FlotillaClient, on stage: SoakStage) {
        self.load = load
        self.client = client
        self.stage = stage
        writes = Array(repeating: [], count: load.keys)
        var random = stage.makeRandom()
        noise = (0..<load.sizes.upperBound).map { _ in UInt8.random(in: 0...255, using: &random) }
    }

    /// The total size of the store's current values.
    var liveBytes: Int { writes.reduce(0) { $0 + ($1.last?.value?.size ?? 0) } }

    private func bytes(of value: (number: Int, size: Int)) -> ByteBuffer {
        var bytes = ByteBuffer(string: "\(value.number) ")
        bytes.writeBytes(noise.prefix(value.size - bytes.readableBytes))
        return bytes
    }

    // MARK: The load

    /// The writer tasks, each of which runs until the test's time is up.
    var writers: [SoakStage.Work] {
        (0..<load.writers).map { writer in
            let random = stage.makeRandom()
            return { try await self.write(as: writer, random) }
        }
    }

    private func write(as writer: Int, _ random: SeededRandom) async throws {
        var random = random
        let keys = Array(stride(from: writer, to: load.keys, by: load.writers))
        let began = ContinuousClock.now
        while !stage.isTimeUp {
            // During every third 30-second period, delete most of the data.
            let deletions = Int((.now - began) / .seconds(30)) % 3 == 2 ? 0.95 : 0.15
            let isDeletion = Double.random(in: 0..<1, using: &random) < deletions
            let key = keys[Int.random(in: keys.indices, using: &random)]
            try await write(key, size: isDeletion ? nil : Int.random(in: load.sizes, using: &random))
            // The pause limits the load.
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    private func write(_ key: Int, size: Int?) async throws {
        count += 1
        let write = Write(value: size.map { (count, $0) }, sentAt: .now)
        writes[key].append(write)
        let name = KeyValue.Key("\(key)")
        let command: KeyValue.Command =
            write.value.map { .put(name, bytes(of: $0), ifIndex: nil) } ?? .delete(name)
        do {
            let answer = (try await client.keyValue(self.name).process(command).index.rawValue, Date.now)
            writes[key][writes[key].count - 1].answer = answer
            acknowledged.append(answer)
            stage.journal.count("write")
        } catch let error as FlotillaError {
            if error.fate == .notApplied { writes[key].removeLast() }
            stage.journal.count("write", succeeded: false)
        }
    }

    // MARK: Checks

    /// Checks that the cluster `restored` has exactly the state that this cluster had at the log index `index`.
    func compare(with restored: String, through index: UInt64) async throws {
        let found = try await stage.journal.value("\(restored) lists its keys", about: restored) {
            var pairs: [String: ByteBuffer] = [:]
            for try await item in try client.keyValue(restored).list() { pairs[item.key.string] = item.value }
            return pairs
        }
        for (key, history) in writes.enumerated() {
            let last = history.last { $0.answer.map { $0.index <= index } ?? false }
            let possible = [last?.value] + history.filter { $0.answer == nil }.map(\.value)
            guard !possible.contains(where: { $0.map(bytes) == found["\(key)"] }) else { continue }
            throw SoakFailure(
                "key \(key) of \(restored) is not as it was in \(name) at entry \(index), after write "
                    + "\(last?.value.map { "\($0.number)" } ?? "(none, or a deletion)")", about: name)
        }
    }

    /// Checks that `index` is a valid restore point for `moment`: every write acknowledged by then is at or before
    /// `index`, and every write sent later is after `index`.
    func check(that index: UInt64, endsAt moment: Date) throws {
        for write in writes.joined() {
            guard let answer = write.answer, answer.index > index ? answer.at <= moment : write.sentAt > moment else {
                continue
            }
            throw SoakFailure(
                "a restore of \(name) to \(moment.text) ends with entry \(index), but entry \(answer.index) was sent at "
                    + "\(write.sentAt.text) and acknowledged at \(answer.at.text)", about: name)
        }
    }

    /// Returns the age of a backup that ends at `index`: the seconds since the first later write was acknowledged, or
    /// zero if there is no later write.
    func age(after index: UInt64, at now: Date) -> TimeInterval {
        acknowledged.first { $0.index > index }.map { max(0, now.timeIntervalSince($0.at)) } ?? 0
    }
}
