import ArgumentParser
import Flotilla
import FlotillaServing
import Testing

@testable import FlotillaEtcd

struct GatewaySettingsTests {
    private func ports(_ line: String, _ environment: [String: String] = [:]) throws -> [String] {
        let flags = try EtcdCommand.parse(line.split(separator: " ").map(String.init))
        return try GatewaySettings(flags, ServiceSettings(environment: environment)).ports.map {
            "\($0.cluster?.description ?? "*") \($0.url)"
        }
    }

    @Test func `the options determine the port and the advertised URL of each store`() throws {
        #expect(try ports("") == ["etcd http://127.0.0.1:2379"])
        #expect(
            try ports("", ["FLOTILLA_STORE": "a=[::1]:1, b=localhost:2"]) == [
                "a http://[::1]:1", "b http://localhost:2",
            ])
        #expect(
            try ports("--plain-clients --listen 0.0.0.0:1 --store a=0.0.0.0:2 --advertise-client-url http://h:9/")
                == ["etcd http://h:9", "a http://h:2"])
        #expect(try ports("--certs-dir d --plain-clients") == ["etcd http://127.0.0.1:2379"])
        #expect(
            try ports("--client-cert-auth --cert-file c --key-file k --trusted-ca-file a") == [
                "etcd https://127.0.0.1:2379"
            ])
        #expect(
            try ports(
                "--plain-clients --listen 0.0.0.0:1 --store s=0.0.0.0:2 --name b --members a=http://g:9,b=http://h:9")
                == [
                    "etcd http://h:9", "s http://h:2",
                ])
        #expect(try ports("--store-by-certificate --certs-dir d") == ["* https://127.0.0.1:2379"])
    }

    @Test(arguments: [
        ("--listen 192.0.2.1:1", "--plain-clients"), ("--store a=192.0.2.1:1", "--plain-clients"),
        ("--listen 192.0.2.1:1 --cert-file c --key-file k", "--client-cert-auth=false"),
        ("--certs-dir d --cert-file c --key-file k", "--client-cert-auth=false"),
    ])
    func `a port that admits unknown clients needs an explicit choice`(line: String, choice: String) throws {
        let error = #expect(throws: ServiceSettingError.self) { try ports(line) }
        #expect(error?.description.contains("set \(choice.dropFirst(2).prefix { $0 != "=" })") == true)
        #expect(try !ports("\(line) \(choice)").isEmpty)
    }

    @Test(arguments: [
        ("--listen 0.0.0.0:1", "advertise-client-url"), ("--advertise-client-url https://h:1", "advertise-client-url"),
        ("--store a", "store"), ("--store a=127.0.0.1:1 --store a=127.0.0.1:2", "store"),
        ("--access-file f", "access-file"),
        ("--store-by-certificate", "store-by-certificate"), ("--buffer-max-bytes 1", "buffer-max-bytes"),
        ("--cert-file c", "cert-file"), ("--key-file k", "key-file"), ("--trusted-ca-file a", "trusted-ca-file"),
        ("--cert-file c --key-file k --client-cert-auth", "client-cert-auth"),
        ("--certs-dir d --client-cert-auth=false", "client-cert-auth"),
        ("--certs-dir d --cert-file c --key-file k --access-file f", "access-file"),
        ("--certs-dir d --plain-clients --access-file f", "access-file"),
        ("--plain-clients --trusted-ca-file a", "plain-clients"),
        ("--tls-min-version TLS1.3", "tls-min-version"), ("--max-txn-ops 4001", "max-txn-ops"),
        ("--max-request-bytes 5000000", "max-request-bytes"),
        ("--members http://h:1", "members"), ("--name a --members a=http://h:1,a=http://h:2", "members"),
        ("--name a --members a=https://h:1", "members"),
        ("--name a --members a=http://h:1,b=http://h:2 --store s=127.0.0.1:3", "members"),
        ("--name a --members a=http://h:1 --advertise-client-url http://h:2", "advertise-client-url"),
        ("--store-by-certificate --certs-dir d --store a=h:1", "store-by-certificate"),
    ])
    func `an invalid setting is rejected with an error that names the setting`(line: String, name: String) {
        let error = #expect(throws: ServiceSettingError.self) { try ports(line) }
        #expect(error?.description.hasPrefix("\(name): ") == true)
    }
}
