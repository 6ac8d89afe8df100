import NIOCore

/// Selects the compact encoding for the members in a node's overview, and the facts that the overview contains.
///
/// A client appends the raw value to an `overview` request. Nodes before release 0.6 ignore the extra byte, and respond
/// with the plain encoding.
package enum OverviewDetail: UInt8, Sendable {
    case all = 1
    /// Only the facts that decide whether a cluster works. Members have no UID and no vote, and metrics that are zero
    /// are omitted.
    case health = 2

    /// Returns the value that follows the fields of an `overview` request, or `nil` if there is no known value.
    package init?(requestedBy body: ByteBuffer) {
        guard let length = body.getInteger(at: body.readerIndex, endianness: .little, as: UInt16.self),
            let number = body.getInteger(at: body.readerIndex + 2 + Int(length) + 4, as: UInt8.self)
        else { return nil }
        self.init(rawValue: number)
    }
}

/// Writes the members of an overview page in the compact encoding.
///
/// Numbers have variable length. A text or a list of metric names is written once per page, after the next unused
/// number, and later occurrences consist of that number alone. A cluster name omits the prefix that it shares with the
/// preceding name.
struct CompactMemberWriter {
    private var texts: [String: Int] = [:]
    private var layouts: [[String]: Int] = [:]
    private var lastName: [UInt8] = []

    static func write(_ servers: [NodeOverview.Server], _ detail: OverviewDetail, into buffer: inout ByteBuffer) {
        var writer = Self()
        buffer.writeLittle(detail.rawValue)
        buffer.writeList(servers) { writer.write($1, detail, into: &$0) }
    }

    private mutating func write(_ server: NodeOverview.Server, _ detail: OverviewDetail, into buffer: inout ByteBuffer)
    {
        let name = Array(server.cluster.description.utf8)
        let shared = zip(name, lastName).prefix { $0 == $1 }.count
        buffer.writeBytes([UInt8(shared), UInt8(name.count - shared)] + name[shared...])
        lastName = name
        let ids = [server.id, server.leader] + (detail == .all ? [server.vote] : [])
        for id in ids { write(id.map { $0.text(in: server.cluster) } ?? "", into: &buffer) }
        if detail == .all { buffer.writeIdentifier(server.uid) }
        for text in [server.machine, server.state, server.note] { write(text, into: &buffer) }
        write(server.membership, into: &buffer)
        let layout = server.values.map(\.name)
        buffer.writeVariableLength(UInt64(layouts[layout] ?? layouts.count))
        if layouts[layout] == nil {
            layouts[layout] = layouts.count
            buffer.writeList(layout) { write($1, into: &$0) }
        }
        for value in server.values { buffer.writeVariableLength(value.value) }
    }

    private mutating func write(_ membership: ReportedMembership?, into buffer: inout ByteBuffer) {
        buffer.writeFlags(membership != nil, membership?.appliesEntries == true, membership?.isEnding == true)
        guard let membership else { return }
        buffer.writeIdentifier(membership.cluster)
        buffer.writeLittle(UInt8(membership.seats.count))
        for seat in membership.seats {
            write(seat.node.description, into: &buffer)
            buffer.writeFlags(seat.isVoter, seat.sharesVote, seat.isUp)
        }
    }

    private mutating func write(_ text: String, into buffer: inout ByteBuffer) {
        if let number = texts[text] { return buffer.writeVariableLength(UInt64(number)) }
        buffer.writeVariableLength(UInt64(texts.count))
        buffer.writeTruncatedText(text, limit: Limits.errorMessageBytes)
        texts[text] = texts.count
    }
}

/// Reads what `CompactMemberWriter` writes.
struct CompactMemberReader {
    private var texts: [String] = []
    private var layouts: [[String]] = []
    private var lastName: [UInt8] = []

    static func read(from reader: inout WireReader) throws(WireError) -> ([NodeOverview.Server], OverviewDetail) {
        guard let detail = OverviewDetail(rawValue: try reader.integer()) else {
            throw WireError(.malformed, "an overview with an unknown level of detail")
        }
        var state = Self()
        let servers = try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) -> NodeOverview.Server in
            try state.server(detail, from: &reader)
        }
        return (servers, detail)
    }

    private mutating func server(
        _ detail: OverviewDetail, from reader: inout WireReader
    ) throws(WireError) -> NodeOverview.Server {
        let (shared, rest) = (Int(try reader.integer(as: UInt8.self)), Int(try reader.integer(as: UInt8.self)))
        guard shared <= lastName.count else { throw WireError(.malformed, "a name shares too long a prefix") }
        lastName = Array(lastName[..<shared]) + (try reader.slice(rest).readableBytesView)
        guard let name = String(validating: lastName, as: UTF8.self) else {
            throw WireError(.malformed, "a cluster name is not UTF-8")
        }
        let cluster = try Self.checked { try ClusterName(name) }
        guard let id = try serverID(in: cluster, from: &reader) else {
            throw WireError(.malformed, "a member has no name")
        }
        let leader = try serverID(in: cluster, from: &reader)
        let vote = detail == .all ? try serverID(in: cluster, from: &reader) : nil
        var server = NodeOverview.Server(
            id: id, uid: detail == .all ? try reader.identifier() : .none, cluster: cluster,
            machine: try text(from: &reader), state: try text(from: &reader), leader: leader,
            note: try text(from: &reader), values: [], vote: vote)
        server.membership = try membership(from: &reader)
        for name in try layout(from: &reader) { server.values.append(NamedValue(name, try reader.variableLength())) }
        return server
    }

    private mutating func serverID(
        in cluster: ClusterName, from reader: inout WireReader
    ) throws(WireError) -> ServerID? {
        let text = try text(from: &reader)
        guard !text.isEmpty else { return nil }
        return try Self.checked {
            text.utf8.contains(UInt8(ascii: "@"))
                ? try ServerID(text) : ServerID(cluster: cluster, node: try NodeName(text))
        }
    }

    private mutating func membership(from reader: inout WireReader) throws(WireError) -> ReportedMembership? {
        let (isPresent, appliesEntries, isEnding) = try reader.flags()
        guard isPresent else { return nil }
        var membership = ReportedMembership(
            cluster: try reader.identifier(), seats: [], appliesEntries: appliesEntries, isEnding: isEnding)
        for _ in 0..<(try reader.integer(as: UInt8.self)) {
            let name = try text(from: &reader)
            let (isVoter, sharesVote, isUp) = try reader.flags()
            membership.seats.append(
                ReportedMembership.Seat(
                    node: try Self.checked { try NodeName(name) }, isVoter: isVoter, sharesVote: sharesVote, isUp: isUp)
            )
        }
        return membership
    }

    private mutating func layout(from reader: inout WireReader) throws(WireError) -> [String] {
        let number = try Self.number(among: layouts.count, from: &reader)
        if number == layouts.count {
            let names = try reader.list(limit: 1_024) { (reader) throws(WireError) -> String in try text(from: &reader)
            }
            layouts.append(names)
        }
        return layouts[number]
    }

    private mutating func text(from reader: inout WireReader) throws(WireError) -> String {
        let number = try Self.number(among: texts.count, from: &reader)
        if number == texts.count { texts.append(try reader.string(limit: Limits.errorMessageBytes)) }
        return texts[number]
    }

    /// Reads the number of one of `count` known items, or `count` itself for a new item.
    private static func number(among count: Int, from reader: inout WireReader) throws(WireError) -> Int {
        let number = try reader.variableLength()
        guard number <= count else { throw WireError(.malformed, "a reference to item \(number) of \(count)") }
        return Int(number)
    }

    private static func checked<Name>(_ make: () throws -> Name) throws(WireError) -> Name {
        do { return try make() } catch { throw WireError(.malformed, "\(error)") }
    }
}

extension ServerID {
    /// Returns the node's name alone if the member is named after its cluster, and otherwise the full name.
    fileprivate func text(in cluster: ClusterName) -> String {
        name == cluster.description ? node.description : description
    }
}

extension ByteBuffer {
    fileprivate mutating func writeFlags(_ first: Bool, _ second: Bool, _ third: Bool) {
        writeLittle(UInt8(first ? 1 : 0) | UInt8(second ? 2 : 0) | UInt8(third ? 4 : 0))
    }
}

extension WireReader {
    fileprivate mutating func flags() throws(WireError) -> (Bool, Bool, Bool) {
        let bits: UInt8 = try integer()
        return (bits & 1 != 0, bits & 2 != 0, bits & 4 != 0)
    }
}
