// Package importer uses the types of the public packages that contain an engine.
package importer

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/server"
)

func Use(s *server.Server, _ *server.Transfer, w *holdfasttest.World) {
	s.Handler()
	w.Do(func(c *holdfast.ClientContext) { w.Sleep(w.UntilAnswered(c), 1) })
	w.Always("calm", func(s holdfasttest.State) bool { return len(s.UnderWay()) == 0 })
}
