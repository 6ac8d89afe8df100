import FlotillaArchive
import Foundation

exit(await ArchiverCommandLine.main(Array(CommandLine.arguments.dropFirst())))
