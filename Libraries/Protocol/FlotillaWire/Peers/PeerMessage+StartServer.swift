import NIOCore

extension PeerMessage {
    /// Asks a node to host one member of a cluster.
    public struct StartServer: Equatable, Sendable {
        /// A member that joins a cluster after its start.
        public struct Joining: Equatable, Sendable {
            public var member: Member
            /// The term of the leader that sends the request, or zero if another member sends it because no leader can
            /// be elected without this one.
            ///
            /// If the receiver already hosts a server of the cluster, the new member replaces it only if that server's
            /// term is not later, or if it knows that it was removed.
            public var term: Term
            /// The sender's history. This and the following fields are only sent together with `createdAt`.
            package var history: HistoryID?
            /// What the member will need once it has caught up, and whether that may come from the receiver's reserve.
            package var size = MemberSize.zero
            package var mayUseReserve = true

            public init(member: Member, term: Term) {
                self.member = member
                self.term = term
            }
        }

        public var cluster: ClusterID
        public var name: ClusterName
        /// The name of its state machine, as registered at the nodes.
        public var machine: String
        /// The encoded configuration of the state machine.
        public var machineConfiguration: ByteBuffer
        /// The members at index 0. The receiver finds itself there by the identity of its node, unless it joins later.
        public var initial: ClusterConfiguration
        /// The receiver's member, if it is not one of those at index 0.
        public var joining: Joining?
        /// When the sender's own server was made, in nanoseconds since 1970; the highest number while the cluster is
        /// being started. `nil` from a node of an older release.
        public var createdAt: UInt64?

        public init(
            cluster: ClusterID, name: ClusterName, machine: String, machineConfiguration: ByteBuffer,
            initial: ClusterConfiguration, joining: Joining? = nil, createdAt: UInt64? = nil
        ) {
            self.createdAt = createdAt
            self.cluster = cluster
            self.name = name
            self.machine = machine
            self.machineConfiguration = machineConfiguration
            self.initial = initial
            self.joining = joining
        }
    }

    /// The answer to a `StartServer` request.
    public struct StartServerReply: Equatable, Sendable {
        public var cluster: ClusterID
        /// Why the server was not started; `nil` if it is running and its start is durable.
        public var refusal: FlotillaError?

        public init(cluster: ClusterID, refusal: FlotillaError?) {
            self.cluster = cluster
            self.refusal = refusal
        }
    }
}

extension PeerMessage.StartServer: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(name.description)
        buffer.writeText(machine)
        buffer.writeBlock(machineConfiguration)
        initial.encode(into: &buffer)
        buffer.writeBool(joining != nil)
        if let joining {
            joining.member.encode(into: &buffer)
            buffer.writeLittle(joining.term.rawValue)
        }
        guard let createdAt else { return }
        buffer.writeBool(true)
        buffer.writeLittle(createdAt)
        initial.encodeAdditions(into: &buffer)
        guard let joining, joining != Joining(member: joining.member, term: joining.term) else { return }
        buffer.write(.invitation)
        buffer.writeLittle(joining.history?.rawValue ?? 0)
        joining.size.encode(into: &buffer)
        buffer.writeBool(joining.mayUseReserve)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            cluster: try reader.identifier(), name: try reader.clusterName(), machine: try reader.string(),
            machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes),
            initial: try ClusterConfiguration(from: &reader),
            joining: try reader.bool() ? Joining(member: try Member(from: &reader), term: try reader.term()) : nil,
            createdAt: reader.hasAddedFields() ? try reader.integer() : nil)
        try initial.readAdditions(from: &reader)
        guard createdAt != nil, reader.take(.invitation) else { return }
        joining?.history = HistoryID(rawValue: try reader.integer())
        joining?.size = try MemberSize(from: &reader)
        joining?.mayUseReserve = try reader.bool()
    }
}
