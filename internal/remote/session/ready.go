package session

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/remote"
)

// ShareReadiness sends the result of ready in pings, until the connection ends: three times in a lease
// while it is an error, and once afterwards. Call it after StartHeartbeat.
func (c *Conn) ShareReadiness(ready func() error) {
	go func() {
		tick := time.NewTicker(c.lease / 3)
		defer tick.Stop()
		for unready := false; ; {
			err := ready()
			if err != nil {
				c.Post(FramePing, &remote.Ping{Unready: err.Error()})
			} else if unready {
				c.Post(FramePing, nil)
			}
			unready = err != nil
			select {
			case <-c.done:
				return
			case <-tick.C:
			}
		}
	}()
}
