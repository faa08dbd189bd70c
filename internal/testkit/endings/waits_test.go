//go:build integration

package endings

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the end of a run hides nothing, and waits only for effects.

func TestFailedRunNamesTheChildThatKeepsItOpen(t *testing.T) {
	for result, want := range map[error]int{errRefused: 1, nil: 0} {
		inSite(t, func(s *site) {
			s.serve(named.Handle(awaitGo), order.Handle(func(ctx flow, _ void) (void, error) {
				named.Start(ctx, "kept", "", holdfast.OnParentClose(holdfast.WaitForChild))
				return void{}, result
			}))
			s.submit(order, "1", time.Second)
			s.wantLogged("key=1 child=named/kept children=1 error=", want)
			s.crash()
			time.Sleep(time.Hour)
			s.wantStatus(order, "1", "running")
			s.must(order.Cancel(s.c, "1"))
			if _, err := order.Result(s.c, "1"); !errors.Is(err, result) {
				s.Errorf("got %v, want %v", err, result)
			}
			s.wantLogged("a failed workflow waits", want)
		})
	}
}

func TestChildWaitsForAnUpdateButNotForARead(t *testing.T) {
	safe := holdfast.NewEntity[int]("safe")
	look := holdfast.NewRead[void, void](safe, "look")
	bump := holdfast.NewUpdate[void, void](safe, "bump")
	for name, test := range map[string]struct {
		start func(flow, string, void, ...holdfast.CallOption) *holdfast.Future[void]
		err   error
		want  time.Duration
	}{
		"a read":               {look.Start, nil, time.Second},
		"a read and a failure": {look.Start, errRefused, time.Second},
		"an update":            {bump.Start, nil, 31 * time.Second},
	} {
		inSite(t, func(s *site) {
			s.serve(look.Handle(func(*holdfast.ReadContext[int], void) (void, error) { return void{}, nil }),
				bump.Handle(func(*holdfast.UpdateContext[int], void) (void, error) { return void{}, nil }),
				batch.Handle(does(noting("held", time.Hour))).Locks(func(void) []holdfast.Ref { return []holdfast.Ref{safe.Ref("a")} }),
				order.Handle(does(calls(child, "1"))),
				child.Handle(func(ctx flow, _ void) (void, error) {
					ctx.OnFailure(noting("undo", 0))
					return void{}, errors.Join(errorOf(holdfast.Select(ctx, test.start(ctx, "a", void{}), ctx.Timer(time.Second))), test.err)
				}))
			s.submit(batch, "1", time.Second)
			began := time.Now()
			if _, err := order.Call(s.c, "1", void{}); !errors.Is(err, test.err) || time.Since(began).Round(time.Second) != test.want {
				s.Errorf("%s: got %v after %v, want %v after %v", name, err, time.Since(began), test.err, test.want)
			}
		})
	}
}

func TestLoserThatOutlastsLocksIsLogged(t *testing.T) {
	for takes, want := range map[time.Duration]int{20 * time.Second: 0, 36 * time.Second: 1} {
		inSite(t, func(s *site) {
			s.serve(tillPart, book.Handle(s.booking(takes)), order.Handle(func(ctx flow, _ void) (void, error) {
				return void{}, errorOf(holdfast.Select(ctx, book.Start(ctx, void{}), ctx.Timer(time.Second)))
			}).Locks(lockedTill))
			s.must(errorOf(order.Call(s.c, "1", void{})))
			s.wantLogged(`if it must finish" kind=order key=1 steps=1 first=`, want)
		})
	}
}
