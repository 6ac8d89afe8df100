import CFlotilla
import FlotillaNodeService
import FlotillaServing

@main
struct FlotillaNodeMain {
    static func main() async {
        // Background threads restore states, and the event loop must be able to reuse what it frees of them.
        flotilla_share_heap()
        await ServiceProgram.main(NodeCommand.self)
    }
}
