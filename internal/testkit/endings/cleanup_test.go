//go:build integration

package endings

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Goal: a failed cleanup changes no status, and an operator sees it.

var receipted = holdfast.NewWorkflow[void, string]("receipted")

// refusedCleanup fails after a minute.
func refusedCleanup(ctx flow) error {
	if err := ctx.Sleep(time.Minute); err != nil {
		return err
	}
	return errRefused
}

// wantCleanupLetters checks that all dead letters are those of the failed cleanups of one ID, and returns them.
func (s *site) wantCleanupLetters(kind string, count int) []answer.DeadLetter {
	s.Helper()
	var page struct {
		Letters []answer.DeadLetter `json:"dead_letters"`
	}
	s.must(json.Unmarshal([]byte(s.get("/v1/dead-letters")), &page))

	if len(page.Letters) != count {
		s.Fatalf("got the letters %+v, want %d", page.Letters, count)
	}
	for _, d := range page.Letters {
		if d.Kind != kind || d.Key != "1" || !strings.Contains(d.Reason, "a cleanup of run") || !strings.Contains(d.Reason, "refused") {
			s.Errorf("got %+v, want the letter of a cleanup of %s/1", d, kind)
		}
	}
	return page.Letters
}

func TestShippedOrderCompletesDespiteAFailedCleanup(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(receipted.Handle(func(ctx flow, _ void) (string, error) {
			ctx.OnFailure(noting("refund", 0))
			ctx.Cleanup(noting("tidy", time.Minute))
			ctx.Cleanup(func(ctx flow) error { return errorOf(refuse.Call(ctx, 0)) })
			return "receipt", errorOf(note.Call(ctx, "ship"))
		}))
		s.must(errorOf(receipted.Submit(s.c, "1", void{})))
		time.Sleep(time.Second)

		s.crash() // between the two cleanups

		if got, err := receipted.Result(s.c, "1"); got != "receipt" {
			s.Errorf("got %q, %v; want the receipt", got, err)
		}
		s.crash()
		s.wantEffects("ship, tidy")
		letter := s.wantCleanupLetters("receipted", 1)[0]
		s.exchange(http.MethodDelete, "/v1/dead-letters/"+letter.ID)
		s.wantCleanupLetters("receipted", 0)
	})
}

func TestFailedCleanupIsOneLetterWhereverTheSimulatorCrashes(t *testing.T) {
	app := holdfast.NewApp("shop", receipted.Handle(func(ctx flow, _ void) (string, error) {
		ctx.Cleanup(refusedCleanup)
		return "receipt", nil
	}))

	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if got, err := receipted.Call(c, "1", void{}); got != "receipt" {
				w.Fatalf("got %q, %v; want the receipt", got, err)
			}
		})
		w.Finally("the cleanup is a dead letter", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == 1 })
	}, holdfasttest.CrashEverywhere())
}

func TestEachPassOfALoopLeavesTheLetterOfItsCleanup(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(pages.Handle(func(ctx flow, page *int) (bool, error) {
			ctx.Cleanup(refusedCleanup)
			*page++
			return *page == 3, nil
		}))

		if got, err := pages.Call(s.c, "1", 0); got != 3 {
			s.Errorf("got %d, %v; want three passes", got, err)
		}
		s.wantCleanupLetters("pages", 3)
	})
}

func TestFailedCleanupIsALetterUnlessItsRunHasFailed(t *testing.T) {
	for status, letters := range map[string]int{"failed": 0, "cancelled": 1} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
				ctx.Cleanup(refusedCleanup)
				if err := ctx.Sleep(time.Minute); err != nil {
					return void{}, err
				}
				return void{}, holdfast.ErrNotFound
			}))
			s.submit(order, "1", time.Second)
			if status == "cancelled" {
				s.must(order.Cancel(s.c, "1"))
			}

			if err := errorOf(order.Result(s.c, "1")); err == nil || !strings.Contains(err.Error(), "cleanup: refused") {
				s.Errorf("got %v, want an error with that of the cleanup", err)
			}
			s.wantStatus(order, "1", status)
			s.wantCleanupLetters("order", letters)
		})
	}
}

func TestEndingFromAnOlderFormatStillFailsWithItsCleanup(t *testing.T) {
	inSite(t, func(s *site) {
		s.useFormat7("open-cleanup", 2*time.Second)
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.Cleanup(refusedCleanup)
			return void{}, nil
		}))

		time.Sleep(2 * time.Minute)
		s.wantStatus(order, "1", "failed")
		s.wantCleanupLetters("order", 0)
	})
}
