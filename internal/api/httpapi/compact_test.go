package httpapi

import (
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestCompactionIsResumedUntilANodeReturns(t *testing.T) {
	const held = "the server is recovering; holdfast compact --resume waits for it"
	for _, c := range []struct {
		text          string
		returns, want int
	}{{held, 3, 3}, {held, 1000, resumesMax}, {"the data has an older format", 3, 0}} {
		synctest.Test(t, func(t *testing.T) {
			failed, resumes := msg.Reply{Err: msg.Errorf(msg.CodeConflict, "%s", c.text)}, 0
			got := resumeCompaction(t.Context(), failed, &resumes, func(name string) msg.Reply {
				if name == answer.CompactResume && resumes == c.returns {
					return msg.Reply{}
				}
				return failed
			})
			if resumes != c.want || (got.Err == nil) != (c.want == c.returns) {
				t.Errorf("%+v: got %v after %d attempts", c, got.Err, resumes)
			}
		})
	}
}
