import CSQLiteSetup
import FlotillaArchive
import Foundation

// An archive in a read-only directory is opened through a URI.
flotilla_enable_sqlite_uris()
exit(await ArchiverCommandLine.main(Array(CommandLine.arguments.dropFirst())))
