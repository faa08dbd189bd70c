package client

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
)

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

// feedRoutes has the method of each operation, and its path below the key.
var feedRoutes = map[Operation][2]string{
	AppendFeed:     {http.MethodPost},
	WriteStream:    {http.MethodPost, "/parts"},
	ReadFeed:       {http.MethodGet},
	DeleteFeed:     {http.MethodDelete},
	ListEndpoints:  {http.MethodGet, "/endpoints"},
	SetEndpoint:    {http.MethodPut, "/endpoints/*"},
	ReplayEndpoint: {http.MethodPost, "/endpoints/*/replay"},
	RemoveEndpoint: {http.MethodDelete, "/endpoints/*"},
}

func (to *call) feed(r Request, method, below string) error {
	name := cmp.Or(r.Handler, "default")
	err := cmp.Or(checkSegment("feed", r.Kind), CheckKey(r.Key), checkSegment("feed's endpoint", name), to.setBody(r))
	to.method, to.changes = method, r.Operation.Changes()
	to.path = "/v1/feeds/" + url.PathEscape(r.Kind) + "/" + url.PathEscape(r.Key) + strings.Replace(below, "*", url.PathEscape(name), 1)
	if r.Operation == ReadFeed {
		query := waitParameters(r)
		setPageParameters(r, query)
		to.setQuery(query)
	}
	return err
}
