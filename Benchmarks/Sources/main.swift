import Glibc

// pieces NAME COUNT: does one thing so many times, for whoever counts what that takes. Without arguments it names them.

let pieces = entryPieces + framePieces + codecPieces + machinePieces + [coreStep] + logPieces + nodePieces

let arguments = CommandLine.arguments
if arguments.count == 1 {
    for piece in pieces { print(piece.name) }
} else if arguments.count == 3, let count = Int(arguments[2]), count > 0,
    let piece = pieces.first(where: { $0.name == arguments[1] })
{
    try piece.run(count)
} else {
    print("usage: pieces [NAME COUNT]")
    exit(2)
}
