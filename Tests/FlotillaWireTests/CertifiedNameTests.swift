import FlotillaWire
import Testing

@Suite struct CertifiedNameTests {
    @Test(arguments: [
        ("n1", "flotilla:node/n1"), ("my node", "flotilla:node/my%20node"), ("zähler", "flotilla:node/z%C3%A4hler"),
        ("100%", "flotilla:node/100%25"), ("a:b*c#d", "flotilla:node/a%3Ab%2Ac%23d"),
        ("\u{1F6A2}-._~", "flotilla:node/%F0%9F%9A%A2-._~"),
    ])
    func `every node name round-trips through its certificate URI`(name: String, uri: String) throws {
        let certified = CertifiedName.node(try NodeName(name))
        #expect(certified.uri == uri)
        #expect(try CertifiedName(uri: uri) == certified)
        #expect(certified.name == name)
    }

    @Test func `a client and a node with the same name are different certified names`() throws {
        #expect(try CertifiedName("client/n1") == .client(ClientName("n1")))
        #expect(try CertifiedName("client/n1") != CertifiedName("node/n1"))
    }

    @Test func `a URI with unescaped characters or lowercase escapes is accepted`() throws {
        #expect(try CertifiedName(uri: "flotilla:client/a:b%c3%a4") == .client(ClientName("a:bä")))
    }

    @Test func `a URI with a different scheme is ignored`() throws {
        for uri in ["spiffe://cluster.local/ns/a/sa/b", "https://example.org", "", "flotilla"] {
            #expect(try CertifiedName(uri: uri) == nil)
        }
    }

    @Test(arguments: [
        ("node", "begins neither"), ("n1", "begins neither"), ("Node/n1", "begins neither"), ("/n1", "begins neither"),
        ("node/", "it is empty"), ("client/", "it is empty"), ("node/a%2Fb", "'/' is not allowed"),
        ("node/a/b", "'/' is not allowed"), ("node/..", "not allowed"), ("node/a%00", "control character"),
        ("node/a%0Ab", "control character"), ("node/%", "not percent-encoded"), ("node/%2", "not percent-encoded"),
        ("node/%zz", "not percent-encoded"), ("node/%FF", "not percent-encoded"),
    ])
    func `a URI with an invalid name is rejected with the reason`(text: String, reason: String) {
        #expect {
            _ = try CertifiedName(uri: "flotilla:" + text)
        } throws: { error in
            (error as? NameError)?.reason.contains(reason) ?? false
        }
    }

    @Test func `a handshake as a node needs that node's certificate, but a client can use any`() throws {
        let node = Hello.Node(
            id: NodeID(high: 1, low: 2), name: try NodeName("n1"), incarnation: Incarnation(1),
            address: NodeAddress(host: "h", port: 1))
        for role in [Hello.Role.server(node), .peer(node, .log, Hello.Start())] {
            #expect(try CertifiedName("node/n1").refusal(of: role) == nil)
            for other in ["node/n2", "client/n1"] {
                let refusal = try CertifiedName(other).refusal(of: role)
                #expect(refusal == "node n1 shows the certificate of \(other)")
            }
        }
        #expect(try CertifiedName("client/app").refusal(of: .client(1)) == nil)
        #expect(try CertifiedName("node/n1").refusal(of: .client(1)) == nil)
    }
}
