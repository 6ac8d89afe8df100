import FlotillaCoding

enum Command: FlotillaCodable {
    case claim(name: String)
}
