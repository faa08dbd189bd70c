package proxy

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
)

// describePause is the time after which a server that could not store descriptors gets them again.
const describePause = 10 * time.Second

// describe stores the descriptors of a function at the server, for views and sources.
func (p *Proxy) describe(f *function) {
	s := &cloudstate.Schema{Descriptors: cloudstate.Descriptors(f.spec.Files)}
	for {
		err := p.request(p.life, cloudstate.SchemaRef(p.config.App), cloudstate.HandlerDescribe, s, new(cloudstate.Receipt))
		if err == nil {
			return
		}
		if status.Code(err) == codes.InvalidArgument {
			p.config.Logger.Warn("the server has refused the descriptors, which views and sources need", "error", err)
			return
		}
		if !p.keepsSpec(f.spec, describePause) {
			return
		}
	}
}
