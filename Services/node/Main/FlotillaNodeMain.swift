import CFlotilla
import FlotillaNodeService
import FlotillaServing

@main
struct FlotillaNodeMain {
    static func main() async {
        // Make all threads share one malloc arena. States are loaded on background threads but freed on the event loop,
        // which must be able to reuse that memory.
        flotilla_share_heap()
        await ServiceProgram.main(NodeCommand.self)
    }
}
