package client

// Operations on the key Key of the feed Kind. Those on one endpoint have its name in Handler. Changes are durable
// when Invoke returns.
const (
	AppendFeed     Operation = "append_feed"     // appends Body; returns {"id"}
	WriteStream    Operation = "write_stream"    // adds Body, {"part","writer","attempt","number","values","end"}, to a stream; no body. A repeat has no effect
	ReadFeed       Operation = "read_feed"       // returns {"entries":[{"id","value"}],"after","next","reset"} for After and Limit; with Wait, it waits a while for an entry
	DeleteFeed     Operation = "delete_feed"     // deletes the entries and the endpoints; no body
	ListEndpoints  Operation = "list_endpoints"  // returns {"endpoints":[{"name","url","state",…}]}
	SetEndpoint    Operation = "set_endpoint"    // stores Body, {"url","secret","old_secret","receipt","after"}
	ReplayEndpoint Operation = "replay_endpoint" // moves the endpoint to the position in Body, {"after"}
	RemoveEndpoint Operation = "remove_endpoint" // no body
)

func (to *call) readFeed(r Request) error {
	to.target.Query = waitParameters(r)
	setPageParameters(r, to.target.Query)
	return to.setBody(r)
}
