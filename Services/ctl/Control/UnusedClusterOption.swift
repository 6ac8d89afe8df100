import FlotillaText

/// Finds a `--cluster` option that its command ignores.
enum UnusedClusterOption {
    /// The first words of the commands that concern all clusters, or take their cluster as an argument.
    private static let withoutCluster = [
        ["cluster"], ["server"], ["member", "add"], ["member", "move"], ["member", "remove"], ["node"], ["upgrade"],
        ["rebalance"], ["health"], ["overview"], ["store"],
    ]

    static func note(on arguments: [String]) -> String? {
        let typed = TypedArguments(arguments)
        // Return no note if `--id` is given too, because the two options together select one of several clusters with
        // the same name.
        guard let command = withoutCluster.first(where: { arguments.starts(with: $0) }),
            let cluster = typed.values(of: "--cluster").last, typed.values(of: "--id").isEmpty
        else { return nil }
        let namesIt = zip(arguments, arguments.dropFirst()).contains { before, word in
            before != "--cluster" && (word == cluster || word.hasPrefix("\(cluster)@"))
        }
        return namesIt ? nil : "--cluster \(cluster) has no effect on '\(command.joined(separator: " "))' commands"
    }
}
