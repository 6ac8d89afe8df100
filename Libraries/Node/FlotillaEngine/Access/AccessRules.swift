import FlotillaAccess
import FlotillaWire

/// The permissions of clients that authenticate with certificates, and how a node enforces these permissions.
package struct AccessRules: Sendable {
    /// A function that derives a new cluster's ID from the ID that the client proposed and from the cluster's name.
    package typealias IdentityBinding = @Sendable (ClusterID, ClusterName) -> ClusterID

    /// The access file, which grants permissions to the names in certificates.
    package var file: AccessFile
    /// Whether requests that the access file does not allow are rejected. If `false`, such requests are executed and
    /// only logged, which lets an operator see what a new file would reject.
    package var isEnforced: Bool
    /// Derives the ID of each cluster that is created by a client with limited permissions.
    ///
    /// The function must be the same on all nodes, and finding arguments that produce a chosen ID must be infeasible.
    /// The caller supplies the function, because the engine contains no cryptographic code.
    package var bindIdentity: IdentityBinding

    /// Creates access rules from an access file.
    ///
    /// - Parameter bindIdentity: derives the IDs of new clusters. The default keeps the ID that the client proposed,
    ///   which is safe only if no client proposes the ID of another cluster.
    package init(
        file: AccessFile, isEnforced: Bool, bindIdentity: @escaping IdentityBinding = { identity, _ in identity }
    ) {
        self.file = file
        self.isEnforced = isEnforced
        self.bindIdentity = bindIdentity
    }
}
