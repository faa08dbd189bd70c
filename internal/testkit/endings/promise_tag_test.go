//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the id of one promise answers no other one.

type link = holdfast.PromiseRef[string]

var (
	fourEyes   = holdfast.NewWorkflow[void, string]("four-eyes")
	linksOfRun = holdfast.NewQuery[void, [2]link](fourEyes, "links")
)

func askBoth(ctx flow, _ void) (string, error) {
	first, second := holdfast.NewPromise[string](ctx), holdfast.NewPromise[string](ctx)
	linksOfRun.Answer(ctx, func(void) ([2]link, error) { return [2]link{first.Ref(), second.Ref()}, nil })
	answers, err := holdfast.All(ctx, &first.Future, &second.Future)
	return strings.Join(answers, " "), err
}

// withTagOf returns a link with the secret part of another one.
func withTagOf(l, other link) link {
	id, _ := msg.ParsePromiseID(l.ID)
	known, _ := msg.ParsePromiseID(other.ID)
	id.Tag = known.Tag
	return link{ID: id.String()}
}

// answerBoth tries the first link on the second promise, and then lets each approver answer.
func answerBoth(c *holdfast.ClientContext, links [2]link) error {
	if err := withTagOf(links[1], links[0]).Resolve(c, "ann"); !errors.Is(err, holdfast.ErrConflict) {
		return fmt.Errorf("the first link has opened the second promise: %w", err)
	}
	if err := errors.Join(links[0].Resolve(c, "ann"), links[1].Resolve(c, "bob")); err != nil {
		return err
	}
	if got, err := fourEyes.Result(c, "1"); got != "ann bob" {
		return fmt.Errorf("got %q, want both approvers: %w", got, err)
	}
	return nil
}

func TestLinkOfOneApproverDoesNotAnswerForTheOther(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(fourEyes.Handle(askBoth))
		s.must(errorOf(fourEyes.Submit(s.c, "1", void{})))
		links, err := linksOfRun.Call(s.c, "1", void{})
		s.must(err)

		s.crash()
		for _, answer := range []string{s.get("/v1/workflows/four-eyes/1"), s.get("/v1/workflows/four-eyes/1/history")} {
			if !strings.Contains(answer, links[0].ID) || !strings.Contains(answer, links[1].ID) {
				s.Errorf("got %s, want the ids %v", answer, links)
			}
		}
		s.must(answerBoth(s.c, links))
	})
}

func TestLinkOfOneApproverDoesNotAnswerForTheOtherUnderFaults(t *testing.T) {
	holdfasttest.Run(t, holdfast.NewApp("shop", fourEyes.Handle(askBoth)), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			_, err := fourEyes.Submit(c, "1", void{})
			links, queryErr := linksOfRun.Call(c, "1", void{})
			if err = errors.Join(err, queryErr); err == nil {
				err = answerBoth(c, links)
			}
			if err != nil {
				w.Fatalf("%v", err)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(10))
}

func TestRestartKeepsTheLinkOfAKeptPromiseAndRenewsTheOther(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(fourEyes.Handle(askBoth))
		s.must(errorOf(fourEyes.Submit(s.c, "1", void{})))
		before, err := linksOfRun.Call(s.c, "1", void{})
		s.must(err)

		s.must(fourEyes.RestartFrom(s.c, "1", 2))
		links, err := linksOfRun.Call(s.c, "1", void{})
		s.must(err)

		if err := withTagOf(links[1], before[1]).Resolve(s.c, "former"); links[0] != before[0] || !errors.Is(err, holdfast.ErrConflict) {
			s.Errorf("got the links %v after %v, and %v for the former approver", links, before, err)
		}
		s.must(answerBoth(s.c, links))
	})
}

func TestAnswerThatPrecedesTheRecordOfItsPromiseIsRetried(t *testing.T) {
	inSite(t, func(s *site) {
		asked := make(chan link, 1)
		ask := holdfast.NewActivity[link, void]("ask")
		s.serve(ask.Handle(func(_ context.Context, l link) (void, error) {
			asked <- l
			time.Sleep(3 * time.Second)
			return void{}, nil
		}), fourEyes.Handle(func(ctx flow, _ void) (string, error) {
			answer := holdfast.NewPromise[string](ctx)
			if _, err := ask.Call(ctx, answer.Ref(), holdfast.Local()); err != nil {
				return "", err
			}
			return answer.Await(ctx)
		}))
		s.must(errorOf(fourEyes.Submit(s.c, "1", void{})))

		s.must((<-asked).Resolve(s.c, "early"))
		if got, err := fourEyes.Result(s.c, "1"); got != "early" {
			s.Errorf("got %q, %v, want the early answer", got, err)
		}
	})
}
