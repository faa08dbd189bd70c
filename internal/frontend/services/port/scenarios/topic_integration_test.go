//go:build integration

package scenarios

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestSubscriptionBoundsItsOpenInvocations(t *testing.T) {
	fulltest.Slow(t, "has 1,200 invocations")
	inSite(t, nil, func(s *site) {
		s.subscribe("mail", "service/Mail/nap")
		for range 2 {
			batch := "[" + strings.Join(slices.Repeat([]string{eventOf("ada", "1")}, 600), ",") + "]"
			s.want("POST /v1/topics/paid "+batch, "^20", "Content-Type: application/cloudevents-batch+json")
		}
		time.Sleep(time.Second)
		s.crash()
		s.subscribe("mail", "service/Mail/nap")
		s.want("GET /v1/topics/paid", `"handler":"nap","next":1000\}`)
		time.Sleep(napTime + time.Second)
		s.want("GET /v1/topics/paid", `"handler":"nap","next":1200\}`)
		time.Sleep(napTime)
		s.wantCalls(slices.Repeat([]string{"Mail//nap 1"}, 1200)...)
	})
}
