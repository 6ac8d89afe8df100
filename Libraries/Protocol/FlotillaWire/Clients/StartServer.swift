import NIOCore

extension ClientRequest {
    /// A request to start one member of a cluster. The same list of members must be sent to the node of each member.
    package struct StartServer: Equatable, Sendable, WireCodable {
        /// A member that the cluster starts with.
        package struct Member: Equatable, Sendable {
            /// The node that will host the member.
            package var node: NodeName
            /// The member's ID, which must not have been used before.
            package var uid: ServerUID

            /// Creates a description of an initial member.
            package init(node: NodeName, uid: ServerUID) {
                self.node = node
                self.uid = uid
            }
        }

        /// The cluster's unique ID.
        package var cluster: ClusterID
        /// The cluster's name.
        package var name: ClusterName
        /// The name under which the state machine is registered on the nodes.
        package var machine: String
        /// The encoded configuration of the state machine.
        package var machineConfiguration: ByteBuffer
        /// All initial members of the cluster, including the member on the receiving node.
        package var members: [Member]
        /// The time allowed for the member's creation to become durable.
        package var timeoutMilliseconds: UInt32

        package init(
            cluster: ClusterID, name: ClusterName, machine: String, machineConfiguration: ByteBuffer,
            members: [Member], timeoutMilliseconds: UInt32
        ) {
            self.cluster = cluster
            self.name = name
            self.machine = machine
            self.machineConfiguration = machineConfiguration
            self.members = members
            self.timeoutMilliseconds = timeoutMilliseconds
        }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeIdentifier(cluster)
            buffer.writeText(name.description)
            buffer.writeTruncatedText(machine)
            buffer.writeBlock(machineConfiguration)
            buffer.writeList(members) { buffer, member in
                buffer.writeText(member.node.description)
                buffer.writeIdentifier(member.uid)
            }
            buffer.writeLittle(timeoutMilliseconds)
        }

        package init(from reader: inout WireReader) throws(WireError) {
            self.init(
                cluster: try reader.identifier(), name: try reader.clusterName(), machine: try reader.string(),
                machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes),
                members: try reader.list(limit: Limits.members) { (reader) throws(WireError) -> Member in
                    Member(node: try reader.nodeName(), uid: try reader.identifier())
                },
                timeoutMilliseconds: try reader.integer())
        }
    }
}
