import NIOCore

extension PeerMessage {
    /// Asks a node to host one member of a cluster.
    package struct StartServer: Equatable, Sendable {
        /// A member that joins an existing cluster.
        package struct Joining: Equatable, Sendable {
            package var member: Member
            /// The term of the leader that sends the request. The term is zero if another member sends the request
            /// because no leader can be elected without the joining member.
            ///
            /// If the receiver already hosts a member of the cluster, the new member replaces the existing member only
            /// if the existing member has no later term, or knows that it was removed.
            package var term: Term
            /// The random ID that the cluster received at its latest recovery from quorum loss, if any. The ID
            /// distinguishes logs that were recovered separately.
            package var history: HistoryID?
            /// The memory and disk space that the member will need once it has caught up.
            package var size = MemberSize.zero
            /// Whether the member may use the receiver's reserve of memory and disk space.
            package var mayUseReserve = true
            /// Whether the member is the destination of a move that is only an improvement.
            package var isOptional = false

            package init(member: Member, term: Term) {
                self.member = member
                self.term = term
            }
        }

        package var cluster: ClusterID
        package var name: ClusterName
        /// The name under which the cluster's state machine is registered on the nodes.
        package var machine: String
        /// The encoded configuration of the state machine.
        package var machineConfiguration: ByteBuffer
        /// The cluster's initial members. Unless `joining` is set, the receiver finds its own member in this
        /// configuration by node ID.
        package var initial: ClusterConfiguration
        /// The receiver's member, if that member is not one of the initial members.
        package var joining: Joining?
        /// The creation time of the sender's own member in nanoseconds since 1970, or `UInt64.max` while the cluster is
        /// being created.
        package var createdAt: UInt64

        package init(
            cluster: ClusterID, name: ClusterName, machine: String, machineConfiguration: ByteBuffer,
            initial: ClusterConfiguration, joining: Joining? = nil, createdAt: UInt64 = .max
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

    /// The response to a `StartServer` request.
    package struct StartServerReply: Equatable, Sendable {
        package var cluster: ClusterID
        /// Why the member was not started; `nil` if it is running and its start is durable.
        package var refusal: FlotillaError?

        package init(cluster: ClusterID, refusal: FlotillaError?) {
            self.cluster = cluster
            self.refusal = refusal
        }
    }
}

extension PeerMessage.StartServer: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(name.description)
        buffer.writeTruncatedText(machine)
        buffer.writeBlock(machineConfiguration)
        initial.encode(into: &buffer)
        buffer.writeBool(joining != nil)
        if let joining {
            joining.member.encode(into: &buffer)
            buffer.writeLittle(joining.term.rawValue)
        }
        buffer.writeBool(true)
        buffer.writeLittle(createdAt)
        initial.encodeAdditions(into: &buffer)
        guard let joining, joining != Joining(member: joining.member, term: joining.term) else { return }
        buffer.write(.invitation)
        buffer.writeLittle(joining.history?.rawValue ?? 0)
        joining.size.encode(into: &buffer)
        buffer.writeBool(joining.mayUseReserve)
        if joining.isOptional { buffer.write(.optionalMove) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            cluster: try reader.identifier(), name: try reader.clusterName(), machine: try reader.string(),
            machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes),
            initial: try ClusterConfiguration(from: &reader),
            joining: try reader.bool() ? Joining(member: try Member(from: &reader), term: try reader.term()) : nil)
        try reader.expectAddedFields()
        createdAt = try reader.integer()
        try initial.readAdditions(from: &reader)
        guard reader.consumeTag(.invitation) else { return }
        joining?.history = HistoryID(rawValue: try reader.integer())
        joining?.size = try MemberSize(from: &reader)
        joining?.mayUseReserve = try reader.bool()
        joining?.isOptional = reader.consumeTag(.optionalMove)
    }
}
