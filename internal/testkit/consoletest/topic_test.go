//go:build integration

package consoletest

import (
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestOperatorFindsAndErasesTheEventsOfASubject(t *testing.T) {
	t.Parallel()
	s, paid := serve(t), holdfast.NewTopic[string]("paid")
	s.open("/ui/topics").has("There are no topics")
	for range 51 {
		must(0, paid.Submit(s.client, hostile, hostile))
	}
	must(0, paid.Submit(s.client, "bob", "stays"))
	page := s.open("/ui/topics").follow("paid").isText().has("keeps 52 events").has("stays").follow("Next page").lacks("stays")
	page.follow("&lt;script").isText().press("Erase this subject…", "").isText().confirm("typed=erase")
	s.open("/ui/topics/paid").has("keeps 1 event.").press("Set the age…", "age=30d").confirm("")
	s.open("/ui/topics/paid").has("up to an age of 30d").has("stays").lacks(hostile)
}
