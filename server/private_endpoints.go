package server

import (
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// privateEndpoints remembers that this process has refused to post to an endpoint at a private address.
// The cure is a flag, and so a new process. The terms of a replica share it.
type privateEndpoints struct{ refused atomic.Bool }

func (p *privateEndpoints) noteRefusal() { p.refused.Store(true) }

// warnings names the flag for as long as an overview has endpoints that may need it.
func (p *privateEndpoints) warnings(o *answer.Overview) []string {
	hasTrouble := len(o.EndpointsFailing) > 0 || len(o.EndpointsOff) > 0
	if !hasTrouble || !p.refused.Load() {
		return nil
	}
	return []string{"an endpoint of a feed has failed because its address is private: " +
		"if customers may use that address, start the server with a prefix of the URL in --allow-endpoint"}
}
