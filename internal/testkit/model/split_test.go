//go:build integration

package model

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file gives a case its second application, which has a server and a store of its own. The judges do not know of it.

// split adds the site of the second application, if a node of the case is far.
func (s *site) split() {
	root := s.lines[1]
	for _, n := range root.All() {
		if n.Has(script.Far) && s.other == nil {
			s.other = newSite(s.t, root)
			s.other.other = s
		}
	}
}

// sides returns the site of each application.
func (s *site) sides() []*site {
	if s.other == nil {
		return []*site{s}
	}
	return []*site{s, s.other}
}

func (s *site) side(far bool) *site {
	if far {
		return s.other
	}
	return s
}

// remote returns the part with which a site's application reaches some kinds of the other one, over HTTP.
func (s *site) remote(kinds ...holdfast.RemoteKind) holdfast.Part {
	if s.other == nil {
		return holdfast.Parts{}
	}
	return holdfast.Remote("other", holdfast.Dial("localhost", client.WithHTTPClient(s.other.port.Client())), kinds...)
}
