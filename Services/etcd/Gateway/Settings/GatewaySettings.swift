import Flotilla
import FlotillaSecurity
import FlotillaServing
import FlotillaText
import Foundation

/// The validated settings of a gateway.
struct GatewaySettings: Sendable {
    /// An address on which the gateway listens, and the store that it serves there.
    struct Port: Sendable {
        let address: NodeAddress
        /// The store's cluster, or `nil` if the client's certificate selects the store.
        let cluster: ClusterName?
        /// The URL that the gateway advertises to clients. If the port is 0, `bound(to:)` replaces it with the port
        /// that the system chose.
        var url: ClientURL
        let members: MemberSetting
        /// Whether clients on other hosts need no certificate.
        let isUnprotected: Bool

        func bound(to port: Int?) -> Port {
            var bound = self
            if url.port == 0, let port { bound.url.port = port }
            return bound
        }
    }

    let endpoints: [NodeAddress]
    let cluster: ClusterName
    private(set) var name: String?
    let home: NodeName?
    let certsDirectory: String?
    let clients: ClientSecurity
    let limits: RequestLimits
    let progressInterval: Duration
    let bufferBytes: Int
    let memoryBytes: Int?
    let neverCreates: Bool
    private(set) var ports: [Port] = []

    init(_ flags: EtcdCommand, _ source: ServiceSettings) throws {
        endpoints = try source.endpoints(flags.endpoints)
        cluster = try Self.parse("cluster") { try ClusterName(source.text("cluster", flags.cluster) ?? "etcd") }
        home = try Self.parse("home") { try source.text("home", flags.home).map { try NodeName($0) } }
        name = source.text("name", flags.name)
        if let name, !(1...255).contains(name.utf8.count) {
            throw ServiceSettingError("name", "it must have 1 to 255 bytes")
        }
        certsDirectory = source.text("certs-dir", flags.certsDir)
        clients = try ClientSecurity(flags, source)
        limits = RequestLimits(
            bytes: try source.number(
                "max-request-bytes", flags.maxRequestBytes, in: 1_024...Tree.Limits.transactionBytes),
            operations: try source.number("max-txn-ops", flags.maxTxnOps, in: 1...Tree.Limits.operations))
        progressInterval = .seconds(
            try source.number("progress-interval-seconds", flags.progressIntervalSeconds, in: 0.1...86_400) ?? 600)
        bufferBytes =
            try source.number("buffer-max-bytes", flags.bufferMaxBytes, in: 16 << 20...4_000_000_000) ?? 1 << 30
        memoryBytes = try source.number("memory-max-bytes", flags.memoryMaxBytes, in: 256 << 20...1 << 50)
        neverCreates = try source.flag("never-create", flags.neverCreate)
        try readPorts(flags, source)
    }

    private static func parse<Value>(_ setting: String, _ make: () throws -> Value) throws -> Value {
        do { return try make() } catch { throw ServiceSettingError(setting, "\(error)") }
    }

    private mutating func readPorts(_ flags: EtcdCommand, _ source: ServiceSettings) throws {
        var advertised = try source.text("advertise-client-url", flags.advertiseClientUrl).map {
            try ClientURL($0, scheme: clients.scheme, of: "advertise-client-url")
        }
        let stores = try source.list("store", flags.store.joinedList) ?? []
        let listen = try source.address("listen", flags.listen)
        let mainAddress = listen ?? NodeAddress(host: "127.0.0.1", port: 2379)
        let members = try MemberSetting(source.list("members", flags.members.joinedList), scheme: clients.scheme)
        if let own = try members.own(named: name, at: advertised ?? ClientURL(scheme: clients.scheme, mainAddress)) {
            if let advertised, advertised != own.url {
                throw ServiceSettingError(
                    "advertise-client-url", "it must match \(own.url), this gateway's URL in members")
            }
            (name, advertised) = (own.name, own.url)
        }
        let isByCertificate = try source.flag("store-by-certificate", flags.storeByCertificate)
        if isByCertificate {
            try clients.requireClientCertificates(for: "store-by-certificate")
            guard stores.isEmpty else {
                throw ServiceSettingError("store-by-certificate", "it can't be used with store")
            }
        }
        if listen != nil || stores.isEmpty || source.text("cluster", flags.cluster) != nil {
            try addPort(mainAddress, for: isByCertificate ? nil : cluster, at: advertised, members)
        }
        for store in stores {
            guard let sign = store.lastIndex(of: "=") else {
                throw ServiceSettingError("store", "'\(store)' is not CLUSTER=HOST:PORT")
            }
            let name = try Self.parse("store") { try ClusterName(String(store[..<sign])) }
            let address = try Self.parse("store") { try TypedText.address(String(store[sign...].dropFirst())) }
            if ports.contains(where: { $0.cluster == name }) {
                throw ServiceSettingError("store", "\(name) has two ports")
            }
            advertised?.port = Int(address.port)
            try addPort(address, for: name, at: advertised, members.moved(to: Int(address.port)))
        }
    }

    private mutating func addPort(
        _ address: NodeAddress, for cluster: ClusterName?, at advertised: ClientURL?, _ members: MemberSetting
    ) throws {
        let url = advertised ?? ClientURL(scheme: clients.scheme, address)
        try url.checkHost(for: "advertise-client-url")
        let isUnprotected = try Self.parse("listen") { try clients.protection.check(address) }
        ports.append(Port(address: address, cluster: cluster, url: url, members: members, isUnprotected: isUnprotected))
    }
}
