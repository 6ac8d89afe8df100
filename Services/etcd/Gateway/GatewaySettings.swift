import Flotilla
import FlotillaServing
import FlotillaText
import Foundation

/// The checked settings of a gateway.
struct GatewaySettings: Sendable {
    /// An address to listen on, and what is served there.
    struct Port: Sendable {
        let address: NodeAddress
        /// `nil` if the client's certificate tells.
        let cluster: ClusterName?
        /// The advertised URL up to its port.
        let origin: String
        /// `nil` for the port that the socket has.
        let advertisedPort: Int?

        func url(boundTo port: Int?) -> String { "\(origin):\(advertisedPort ?? port ?? Int(address.port))" }
    }

    let endpoints: [NodeAddress]
    let cluster: ClusterName
    let name: String?
    let home: NodeName?
    let certsDirectory: String?
    let accessFile: String?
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
        accessFile = source.text("access-file", flags.accessFile)
        if accessFile != nil, certsDirectory == nil { throw ServiceSettingError("access-file", "it needs certs-dir") }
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

    private var scheme: String { certsDirectory == nil ? "http" : "https" }

    private mutating func readPorts(_ flags: EtcdCommand, _ source: ServiceSettings) throws {
        let advertised = try source.text("advertise-client-url", flags.advertiseClientUrl).map(address(ofURL:))
        let stores = try source.list("store", flags.store.isEmpty ? nil : flags.store.joined(separator: ",")) ?? []
        let listen = try source.address("listen", flags.listen)
        let isByCertificate = try source.flag("store-by-certificate", flags.storeByCertificate)
        if isByCertificate, certsDirectory == nil || !stores.isEmpty {
            throw ServiceSettingError("store-by-certificate", "it needs certs-dir, and can't be used with store")
        }
        if listen != nil || stores.isEmpty || source.text("cluster", flags.cluster) != nil {
            try addPort(
                listen ?? NodeAddress(host: "127.0.0.1", port: 2379), for: isByCertificate ? nil : cluster,
                host: advertised?.host, port: advertised.map { Int($0.port) })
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
            try addPort(address, for: name, host: advertised?.host, port: nil)
        }
    }

    private func address(ofURL url: String) throws -> NodeAddress {
        let rest = url.dropFirst("\(scheme)://".count).dropLast(url.hasSuffix("/") ? 1 : 0)
        guard url.hasPrefix("\(scheme)://"), let address = try? TypedText.address(String(rest)), address.port != 0
        else {
            throw ServiceSettingError("advertise-client-url", "'\(url)' is not \(scheme)://HOST:PORT")
        }
        return address
    }

    private mutating func addPort(_ address: NodeAddress, for cluster: ClusterName?, host: String?, port: Int?) throws {
        let host = host ?? address.host
        guard host != "0.0.0.0", host != "::" else {
            throw ServiceSettingError(
                "advertise-client-url", "clients can't connect to \(host); give a URL that they reach")
        }
        let origin = "\(scheme)://" + (host.contains(":") ? "[\(host)]" : host)
        ports.append(Port(address: address, cluster: cluster, origin: origin, advertisedPort: port))
    }
}
