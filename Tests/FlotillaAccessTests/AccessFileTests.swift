import FlotillaAccess
import FlotillaWire
import Testing

@Suite struct AccessFileTests {
    private static let example = """
        # Who may do what.
        client/app       write     orders*
        client/app       archive   orders-eu
        client/exporter  observe   *
        client/ops       admin     *

        client/ops       none      secret      # not even they
        node/n4          none      *           # its key was stolen
        """

    private func rights(_ name: String, _ cluster: String, in text: String = example) throws -> Rights {
        try AccessFile(text).grants(to: CertifiedName(name)).rights(to: ClusterName(cluster))
    }

    @Test func `permissions from several lines are combined and include the permissions they imply`() throws {
        #expect(try rights("client/app", "orders") == [.observe, .read, .write])
        #expect(try rights("client/app", "orders-eu") == [.observe, .read, .write, .archive])
        #expect(try rights("client/app", "kv") == [])
        #expect(try rights("client/exporter", "kv") == [.observe])
        #expect(try rights("client/ops", "kv") == .all)
        #expect(try rights("client/stranger", "kv") == [])
        #expect(Right.admin.withIncluded == .all && !Right.archive.withIncluded.include(.read))
        #expect(!Right.write.withIncluded.include(.archive))
    }

    @Test func `a none rule overrides all other rules, regardless of their order`() throws {
        #expect(try rights("client/ops", "secret") == [])
        let text = "client/a none kv\nclient/a admin *"
        #expect(try rights("client/a", "kv", in: text) == [])
        #expect(try rights("client/a", "other", in: text) == .all)
    }

    @Test func `a permission applies to all clusters only if no cluster is excluded`() throws {
        let file = try AccessFile(Self.example)
        #expect(try file.grants(to: CertifiedName("client/exporter")).rightsToAll == [.observe])
        #expect(try file.grants(to: CertifiedName("client/app")).rightsToAll == [])
        #expect(try file.grants(to: CertifiedName("client/ops")).rightsToAll == [], "it is kept from one")
        #expect(try file.grants(to: CertifiedName("node/n1")).rightsToAll == .all)
    }

    @Test func `a node has all permissions unless a none rule denies them`() throws {
        #expect(try rights("node/n1", "secret") == .all)
        #expect(try rights("node/n4", "kv") == [])
        let file = try AccessFile(Self.example)
        #expect(try file.grants(to: CertifiedName("node/n4")).isEmpty)
        #expect(try !file.grants(to: CertifiedName("node/n1")).isEmpty)
    }

    @Test func `grants are empty if a client has no permission for any cluster`() throws {
        let file = try AccessFile("client/a read kv\nclient/b none *\nclient/b admin *\nclient/c none kv")
        let isEmpty = try ["a", "b", "c", "d"].map { try file.grants(to: CertifiedName("client/\($0)")).isEmpty }
        #expect(isEmpty == [false, true, true, true])
    }

    @Test func `spaces, asterisks and other special characters in names can be percent-encoded`() throws {
        let text = "client/my%20app read 100%25%2A\r\nclient/*%23 write a*%20b"
        #expect(try rights("client/my%20app", "100%*", in: text) == [.observe, .read])
        #expect(try rights("client/my%20app", "100%x", in: text) == [])
        #expect(try rights("client/x%23", "a bc b", in: text) == [.observe, .read, .write])
    }

    @Test(arguments: [
        ("client/app write", "line 1: it has 2 words and needs three"),
        ("# a\n\nclient/app", "line 3: it has one word"),
        ("client/app write my orders", "line 1: it has 4 words"),
        ("client/app write # all", "line 1: it has 2 words"),
        ("app write *", "line 1: 'app' begins neither with client/ nor with node/"),
        ("client/ write *", "line 1: a name is missing"),
        ("client/app wriet *", "line 1: 'wriet' is not one of observe, read, write, archive, admin, none"),
        ("client/app read 100%", "line 1: '100%' is not percent-encoded; % itself is written %25"),
        ("node/n1 admin *", "line 1: nodes may do everything, or nothing with 'node/n1 none *'"),
        ("client/a read *\nnode/n1 none kv", "line 2: nodes may do everything"),
        ("", "it has no rules"), ("# nothing yet\n", "it has no rules"),
    ])
    func `a syntax error is reported with its line number`(text: String, message: String) {
        #expect {
            _ = try AccessFile(text)
        } throws: { error in
            "\(error)".hasPrefix(message)
        }
    }

    /// If such a line were accepted, a `none` rule could silently have no effect.
    @Test(arguments: [
        ("client/app,ops none *", "'app,ops' is not a valid name: ',' is not allowed in it"),
        ("node/n4,n5 none *", "'n4,n5' is not a valid name"),
        ("client/app none kv,orders", "'kv,orders' is not a valid name"),
        ("client/app none ..", "'..' is not a valid name"), ("client/app none *%0A", "'*%0A' is not a valid name"),
        ("client/app none *#stolen", "'*#stolen' has '#' in it"), ("client/app none \"*\"", "'\"*\"' has '\"' in it"),
        ("client/app none “kv”", "'“kv”' has '“' in it"),
        ("client/app none *\u{200B}", "'*\u{200B}' has '\u{200B}' in it"),
    ])
    func `a rule with a pattern that cannot match a valid name is rejected`(line: String, message: String) {
        #expect {
            _ = try AccessFile("client/* admin *\n\(line)")
        } throws: { error in
            "\(error)".hasPrefix("line 2: \(message)")
        }
    }

    @Test(arguments: [
        ("# old:\u{2028}client/app admin *", "it has the separator %E2%80%A8"),
        ("# old:\u{0C}client/app admin *", "it has the separator %0C"),
        ("client/app none *\u{FE0F}", "it has %2A%EF%B8%8F in it"),
        ("client/app none kv\u{200D}", "it has v%E2%80%8D in it"),
        ("client/app read \u{301}*", "it has %20%CC%81 in it"),
    ])
    func `a line with invisible or misleading characters is rejected`(line: String, message: String) {
        let error = #expect(throws: AccessFileError.self) { try AccessFile("client/* admin *\n\u{0C}\r\n\(line)") }
        #expect(error?.line == 3 && error?.reason.hasPrefix(message) == true)
    }

    @Test func `names can contain accents and emoji, and comments can contain any character`() throws {
        let name = "cafe\u{301}-\u{2764}\u{FE0F}"
        #expect(try rights("client/a", name, in: "client/a read \(name) #\u{FE0F} *\u{FE0F}") == [.observe, .read])
    }

    @Test func `quotes and hash signs can be percent-encoded, and other symbols need no encoding`() throws {
        #expect(try rights("client/o'brien", "#1", in: "client/o%27brien read %231") == [.observe, .read])
        #expect(try rights("client/a:b", "Ω+(1)", in: "client/a:* read Ω+(1)") == [.observe, .read])
    }

    @Test func `a permission error names the client, the missing permission and the granted ones`() throws {
        let file = try AccessFile("client/app read kv\nclient/app observe *")
        let grants = try file.grants(to: CertifiedName("client/app"))
        let kv = try ClusterName("kv")
        #expect(grants.refusal(of: .read, to: kv) == nil)
        #expect(
            grants.refusal(of: .write, to: kv) == "client/app may not write to cluster kv: it has observe, read")
        #expect(
            grants.refusal(of: .admin, to: nil)
                == "client/app may not administer all clusters: for all clusters it has observe")
        let stranger = try file.grants(to: CertifiedName("client/x"))
        #expect(stranger.refusal(of: .observe, to: kv) == "client/x may not observe cluster kv: it has no permissions")
    }
}
