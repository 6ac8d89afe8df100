import FlotillaTesting

/// The example of FlotillaTesting.docc.
enum FlotillaTestingPage {
    static func run() throws {
        let names = try TestCluster(of: Usernames.self)
        try names.process(.claim(name: "anna"))
        names.stop(try names.leader)
        print(try names.query("anna"))  // true
    }
}
