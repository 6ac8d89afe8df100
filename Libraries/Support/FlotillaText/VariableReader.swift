import Foundation

/// A program or a library that reads environment variables whose names begin with `FLOTILLA_`.
package enum VariableReader: String, CaseIterable, Sendable {
    case commandLine = "flotilla"
    case node = "flotilla-node"
    case archiver = "flotilla-archiver"
    case exporter = "flotilla-exporter"
    case gateway = "flotilla-etcd"
    case sqsGateway = "flotilla-sqs"
    case storeService = "StoreService"

    private static let prefix = "FLOTILLA_"

    /// The names of the environment variables that this program reads, without the prefix `FLOTILLA_`.
    package var names: [String] {
        switch self {
        case .commandLine: ["ENDPOINTS", "CERTS_DIR", "STORE_ID", "READY_WORKING"]
        case .node:
            [
                "CONFIG", "NAME", "LISTEN", "ADVERTISE", "ZONE", "LEAD", "DATA_DIR", "CERTS_DIR", "TLS", "ACCESS_FILE",
                "WAL_DATA_DIR", "PEERS", "SEGMENT_MAX_ENTRIES", "SEGMENT_MAX_BYTES", "FLUSH_MIN_BYTES",
                "SNAPSHOT_INTERVAL_BYTES", "SNAPSHOT_INTERVAL_ENTRIES", "CHECKPOINT_INTERVAL_ENTRIES",
                "LOG_TAIL_ENTRIES", "MAJOR_COMPACTION_INTERVAL", "WAL_MAX_SIZE_BYTES", "WAL_MAX_TOTAL_BYTES",
                "WAL_PREPARED_FILES", "WAL_MAX_FILES_BEHIND", "WAL_SYNC_METHOD",
                "MEMORY_TABLE_MAX_BYTES", "COMMAND_MAX_BYTES", "SESSION_LEASE_SECONDS",
                "ELECTION_TIMEOUT_MS", "MEMORY_MAX_BYTES",
                "SESSIONS_PER_CLUSTER", "KEEP_DISCARDED_DAYS", "REBUILD_AFTER_SECONDS", "AUTO_HEAL",
                "REPLACE_AFTER_SECONDS", "MACHINE_UPGRADE",
                "HALT_DIFFERING", "DISK_STALL_LIMIT_SECONDS", "DISK_HANG_LIMIT_SECONDS", "CLUSTER_SETTINGS",
                "LOG_LEVEL", "LOG_FORMAT",
            ]
        case .archiver:
            Self.ofServices + [
                "DATABASE", "CLUSTERS", "INTERVAL", "CHECK_INTERVAL", "KEEP", "KEEP_DAYS", "LEVEL", "SNAPSHOTS_ONLY",
                "COPY_COMMAND",
            ]
        case .exporter: Self.ofServices + ["TIMEOUT", "DETAILS", "DETAIL_LIMIT"]
        case .gateway:
            Self.ofServices + [
                "CLUSTER", "STORE", "STORE_BY_CERTIFICATE", "NEVER_CREATE", "ADVERTISE_CLIENT_URL", "NAME", "HOME",
                "ACCESS_FILE",
                "PROGRESS_INTERVAL_SECONDS", "BUFFER_MAX_BYTES", "MEMORY_MAX_BYTES", "METRICS_LISTEN", "MEMBERS",
                "CERT_FILE", "KEY_FILE", "TRUSTED_CA_FILE", "CLIENT_CERT_AUTH", "TLS_MIN_VERSION", "PLAIN_CLIENTS",
                "MAX_TXN_OPS", "MAX_REQUEST_BYTES",
            ]
        case .sqsGateway:
            Self.ofServices + [
                "ACCESS_KEYS_FILE", "CERT_FILE", "KEY_FILE", "PLAIN_CLIENTS", "PUBLIC_URL", "QUEUES_MAX",
                "CONNECTIONS_MAX", "BUFFER_MAX_BYTES", "METRICS_LISTEN",
            ]
        case .storeService: ["CERTS_DIR", "ACCESS_FILE", "TLS", "STORE_ID"]
        }
    }

    private static let ofServices = [
        "ENDPOINTS", "CERTS_DIR", "LISTEN", "WEB_PASSWORD_FILE", "LOG_LEVEL", "LOG_FORMAT",
    ]

    /// The variables that this program may inherit although they are meant for another program. They cause no warning.
    private var inherited: [String] {
        // The `flotilla` command inherits the node's variables when it runs in a node's container, and the archiver's
        // variables when the archiver runs it to copy a backup.
        let ofHosts = self == .commandLine ? Self.node.names + Self.archiver.names : []
        let ofCopies = ["COPY_FILE", "COPY_NAME", "COPY_CLUSTER", "COPY_CLUSTER_ID"]
        return ofHosts + ofCopies + ["ENDPOINTS", "STORE_ID", "LOCK_TOKEN"]
    }

    /// The variables of docker-compose.yml, and of the scripts and tests that start Flotilla's programs.
    private static let ofScripts: Set<String> = [
        "ADVERTISE_HOST", "ARCHIVER_PORT", "BIN", "BIND", "COUNTED", "DATA", "DEMO_FILE", "EXPORTER_PORT", "FAILOVERS",
        "IMAGE", "JOBS", "MENDED", "N1_PORT", "N2_PORT", "N3_PORT", "NODE_FLAGS", "NODES_ONLY", "PLANTED", "PORTS",
        "SYMBOLS", "TARGETS", "TOOLCHAIN", "TRIAL", "WRITE_VECTORS", "WITH_ETCD", "ETCD_PORT", "SQS_PORT",
    ]
    /// The prefixes of further variables that Flotilla's scripts and tests use.
    private static let scriptPrefixes = [
        "BENCH_", "CHAOS_", "COMPOSE_", "MEASURE_", "MUTANT_", "SOAK_", "TEST", "UPGRADE_",
    ]

    /// Returns a warning for each variable that appears to be meant for Flotilla but that this program does not read.
    /// An empty variable is treated as unset.
    ///
    /// The warnings omit the variables' values, which may be secrets.
    package func notes(on environment: [String: String]) -> [String] {
        let set = environment.filter { $0.key.uppercased().hasPrefix(Self.prefix) && !$0.value.isEmpty }
        return set.sorted { $0.key < $1.key }.compactMap { variable, value in
            let name = String(variable.dropFirst(Self.prefix.count))
            if variable.hasPrefix(Self.prefix), expects(name, value) { return nil }
            let guess = TypedText.closest(to: name.uppercased(), of: names)
            let question = guess.map { "; did you mean \(Self.prefix)\($0)?" } ?? ""
            return "\(variable) is set, but \(rawValue) does not read it\(question)"
        }
    }

    private func expects(_ name: String, _ value: String) -> Bool {
        // The node also accepts the names of its settings in lower case.
        names.contains(self == .node && name != "config" ? name.uppercased() : name) || inherited.contains(name)
            || Self.ofScripts.contains(name) || Self.scriptPrefixes.contains(where: name.hasPrefix)
            || Self.isOfKubernetes(name, value)
    }

    /// Whether a variable is one that Kubernetes sets automatically for each service in the namespace. Services named
    /// `flotilla` or `flotilla-exporter` produce variables with Flotilla's prefix.
    private static func isOfKubernetes(_ name: String, _ value: String) -> Bool {
        name.contains(/(^|_)(SERVICE_(HOST|PORT)|PORT_[0-9]+_(TCP|UDP|SCTP))($|_)/)
            || (name.hasSuffix("PORT") && value.starts(with: /(tcp|udp|sctp):/))
    }

    /// Throws if a variable that the program reads is not UTF-8. Swift would replace the invalid bytes.
    package func checkEncoding() throws(TypedText.Mistake) {
        for variable in names.map({ Self.prefix + $0 }) {
            if let value = getenv(variable) { try TypedText.checkEncoding(value, of: variable) }
        }
    }
}
