//go:build integration

package scenarios

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// The source has room for 10,000 records, and the key for as many invocations. Another sender has one of these places.
func TestSourceBoundsItsOpenInvocations(t *testing.T) {
	fulltest.Slow(t, "has 10,000 invocations")
	inSite(t, nil, func(s *site) {
		s.want("PUT "+schedulePath("service/Cart/ada/nap")+` {"after":"1s"}`, "^200")
		time.Sleep(2 * time.Second)
		for range 12_000 {
			s.broker.Append("orders", record("ada", "1"))
		}
		s.setSource("orders", "service/Cart/nap", "")
		s.wantSource("orders", 10_000, 0, 0)
		s.want("GET /v1/workflows?name=invocation&limit=1", `"total":10001\b`)
		time.Sleep(3 * napTime)
		s.want("GET /v1/sources/orders", `"problem":"the source waits, because 9998 invocations have not ended`)
	})
}
