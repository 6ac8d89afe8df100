import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization

/// A string that test state machines use as a command, a message or a reply.
struct Text: WireCodable, Equatable, ExpressibleByStringLiteral {
    var text: String
    init(_ text: String) { self.text = text }
    init(stringLiteral value: String) { text = value }
    func encode(into buffer: inout ByteBuffer) { buffer.writeText(text, limit: 65_535) }
    init(from reader: inout WireReader) throws(WireError) { text = try reader.string(limit: 65_535) }
}

/// A test state machine that requests the effects that its text commands name, and records the events that it receives.
struct Scripted: StateMachine {
    /// Records the callbacks that the state machines on all nodes receive, outside their replicated state.
    final class Recorder: Sendable {
        private let notes = Mutex<[String]>([])
        func note(_ text: String) { notes.withLock { $0.append(text) } }
        var all: [String] { notes.withLock { $0 } }
        func count(_ text: String) -> Int { all.count { $0 == text } }
    }

    static let versions: ClosedRange<MachineVersion> = 0...2
    let recorder: Recorder
    /// The scripted effects that the state machine requests when its member becomes leader.
    var atLead: [String] = []
    var told: [String] = []
    /// The log indexes of the commands whose replies are deferred, indexed by the word that triggers each reply.
    var waiting: [String: LogIndex] = [:]

    init(_ recorder: Recorder) { self.recorder = recorder }
    init(configuration: MachineConfiguration) { self.init(Recorder()) }

    mutating func apply(_ command: Text, at context: ApplyContext, effects: inout Effects) -> Text {
        let words = command.text.split(separator: " ").map(String.init)
        if words[0] == "later" {
            waiting[words[1]] = context.index
            effects.withholdReply()
        } else if words[0] == "answer", let index = waiting.removeValue(forKey: words[1]) {
            effects.reply(to: index, Text(words[2]))
        } else if words[0] == "checkpoint" {
            effects.checkpoint(at: context.index)
        } else if words[0] == "release" {
            effects.releaseCursor(at: words.count > 1 ? LogIndex(UInt64(words[1]) ?? 0) : context.index)
        } else if words[0] == "lead" {
            atLead.append(words.dropFirst().joined(separator: " "))
        } else {
            Self.want(words, from: context.session, &effects)
        }
        if words[0] == "say" { told.append(words[1]) }
        return Text("did \(words[0])")
    }

    private static func want(_ words: [String], from session: SessionID?, _ effects: inout Effects) {
        switch words[0] {
        case "timer": effects.setTimer(words[1], after: .milliseconds(Int(words[2]) ?? 0))
        case "alarm": effects.setTimer(words[1], at: LeaderTime(nanosecondsSince1970: UInt64(words[2]) ?? 0))
        case "cancel": effects.cancelTimer(words[1])
        case "watch":
            if let id = UInt64(words[1]) { effects.monitor(SessionID(id)) }
        case "unwatch":
            if let id = UInt64(words[1]) { effects.demonitor(SessionID(id)) }
        case "node":
            if let node = try? NodeName(words[1]) { effects.monitor(node) }
        case "nonode":
            if let node = try? NodeName(words[1]) { effects.demonitor(node) }
        case "append": effects.append(Text("say \(words[1])"))
        case "notify":
            if let session { effects.append(Text("say \(words[1])"), reply: .notify(session, correlation: 77)) }
        case "send":
            if let session { effects.send(Text(words[1]), to: session, mark: .event) }
        case "local":
            if let session { effects.send(Text(words[1]), to: session, isLocal: true) }
        case "call": effects.call("handler", Text(words[1]))
        case "aux": effects.tellAux(Text(words[1]))
        case "read":
            let indexes = words.dropFirst().compactMap { UInt64($0).map { LogIndex($0) } }
            effects.readLog(indexes) { entries, effects in
                let read = indexes.indices.map { position in
                    entries[position].flatMap { try? Text(wholePiece: $0) }?.text ?? "nothing"
                }
                effects.append(Text("say " + read.map { $0.replacing(" ", with: "_") }.joined(separator: "+")))
            }
        case "readon":
            guard let node = try? NodeName(words[1]) else { return }
            effects.readLog([LogIndex(UInt64(words[2]) ?? 0)], on: node) { entries, effects in
                effects.tellAux(Text("read_\(entries[0] == nil ? "nothing" : "one")"))
            }
        case "appendon", "callon", "sendon": wantElsewhere(words, &effects)
        case "nodeforall":
            if let node = try? NodeName(words[1]) { effects.monitorForAux(node) }
        case "nonodeforall":
            if let node = try? NodeName(words[1]) { effects.demonitorForAux(node) }
        case "collect": effects.collectGarbage()
        default: break
        }
    }

    /// Requests effects that only the member on the node named in `words[1]` executes.
    private static func wantElsewhere(_ words: [String], _ effects: inout Effects) {
        guard let node = try? NodeName(words[1]) else { return }
        if words[0] == "callon" { return effects.call("handler", Text(words[2]), on: node) }
        effects.readLog([], on: node) { _, effects in
            if words[0] == "sendon", let session = UInt64(words[2]) {
                effects.send(Text(words[3]), to: SessionID(session))
            } else {
                effects.append(Text("say \(words[2])"))
            }
        }
    }

    mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) throws {
        switch event {
        case .down(let session, let reason): told.append("down \(session) \(reason)")
        case .nodeUp(let node): told.append("up \(node)")
        case .nodeDown(let node): told.append("nodedown \(node)")
        case .timeout("fatal"): throw FlotillaError(.internalError, "a timer that it can't bear")
        case .timeout(let name):
            told.append("timeout \(name)")
            if let index = waiting.removeValue(forKey: name) { effects.reply(to: index, Text("too late")) }
        case .versionChanged(let from, let to): told.append("version \(from) to \(to)")
        }
    }

    func entered(_ role: MachineRole, effects: inout Effects) {
        recorder.note("\(role)")
        guard role == .leader else { return }
        for action in atLead { Self.want(action.split(separator: " ").map(String.init), from: nil, &effects) }
    }

    func tick(at time: LeaderTime, effects: inout Effects) { recorder.note("tick") }

    func snapshotInstalled(at index: LogIndex, replacing old: Scripted, effects: inout Effects) {
        recorder.note("installed \(told.count) for \(old.told.count)")
    }

    static func makeAux(configuration: MachineConfiguration) -> [String] { [] }

    func handle(
        _ event: AuxEvent<Text>, aux: inout [String], at context: AuxContext, effects: inout Effects
    ) -> Text? {
        switch event {
        case .call("silent"): return nil
        case .call("last"):
            effects.reply(fromLog: [context.lastIndex, context.lastIndex.next]) { entries in
                let texts = [0, 1].map { entries[$0].flatMap { try? Text(wholePiece: $0) }?.text ?? "nothing" }
                return Text(texts.joined(separator: ", then "))
            }
        case .call(let text):
            return Text("\(context.role) \(text.text) \(aux.joined(separator: ","))")
        case .cast(let text) where text.text.hasPrefix("try "):
            effects.tryAppend(Text("say \(text.text.dropFirst(4))"))
        case .cast(let text) where text.text.hasPrefix("watch "):
            let name = text.text.dropFirst(6)
            if let id = UInt64(name) {
                effects.monitorForAux(SessionID(id))
            } else if let node = try? NodeName(String(name)) {
                effects.monitorForAux(node)
            }
        case .cast("notify"):
            effects.tryAppend(Text("say never"), reply: .notify(SessionID(1), correlation: 1))
        case .cast(let text):
            aux.append(text.text)
            recorder.note("cast \(text.text)")
        case .applied: recorder.note("aux applied")
        case .tick: recorder.note("aux tick")
        case .down(let session, let reason):
            aux.append("down_\(session)_\(reason)")
            if aux.contains("insist"), aux.count < 20 { effects.monitorForAux(session) }
        case .nodeUp(let node): aux.append("up_\(node)")
        case .nodeDown(let node): aux.append("nodedown_\(node)")
        }
        return nil
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Text { Text(told.joined(separator: "; ")) }

    // MARK: Snapshots

    func snapshot() -> StateSnapshot? {
        let pieces = (atLead.map { "lead \($0)" } + told).map { text in
            var piece = ByteBuffer()
            Text(text).encode(into: &piece)
            return piece
        }
        return StateSnapshot(from: pieces[...]) { $0.popFirst() }
    }

    mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        let text = try Text(wholePiece: piece).text
        if text.hasPrefix("lead ") { atLead.append(String(text.dropFirst(5))) } else { told.append(text) }
    }
}

extension MachineRegistry {
    /// Returns a registry with the built-in state machines and the state machine `scripted`, which reports its
    /// callbacks to `recorder`.
    static func scripted(_ recorder: Scripted.Recorder) -> MachineRegistry {
        var registry = MachineRegistry.shipped
        registry.register("scripted") { _ in MachineHost(Scripted(recorder), aux: []) }
        return registry
    }
}
