//go:build integration

package embedding

import (
	"io"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a token for a starting signal starts runs with it, and can do nothing else with them. The conditional policies
// need no more than a start does.
func TestTokenOfAStartingSignalStartsRunsButReadsNone(t *testing.T) {
	site := accesstest.NewSite(t)
	r := newRig(t).start(mailApp(func(ctx flow) error {
		for range 2 {
			signal := mail.Receive(ctx)
			must(signal.Await(ctx))
			must(write.Call(ctx, "1", signal.Origin().Caller+" in the run of "+ctx.Caller()))
		}
		return nil
	}), onLoopback, func(c *server.Config) { c.Access = server.Access(site.Config) })
	dial := func(name, limit string) *holdfast.ClientContext {
		c := holdfast.Dial(r.Addr(), client.WithTLS(site.ClientTLS()), client.WithToken(site.Token(name, access.Call, limit)))
		t.Cleanup(func() { _ = c.Conn().(io.Closer).Close() })
		return c.With(t.Context())
	}
	ada, starter := dial("ada", "mailbox/mail"), dial("starter", "mailbox/run")

	is(t, mail.Submit(starter, "1", ""), holdfast.ErrDenied)
	is(t, mail.Submit(ada, "1", ""), nil)
	is(t, errorOf(mailbox.Submit(starter, "1", holdfast.None, rejectIfOpen)), holdfast.ErrConflict)
	is(t, mail.Submit(dial("bob", "mailbox/mail"), "1", ""), nil)
	is(t, errorOf(mailbox.Call(starter, "1", holdfast.None, renewIfFailed)), nil)
	got := must(entries.Call(r.c, "1", holdfast.None))
	equal(t, got[0]+", "+got[1], "ada in the run of ada, bob in the run of ada")

	for _, err := range []error{
		errorOf(mailbox.Status(ada, "1")), errorOf(mailbox.Runs(ada, "1")), errorOf(mailbox.Submit(ada, "2", holdfast.None)),
		errorOf(mailbox.Submit(ada, "1", holdfast.None, rejectIfOpen)), mailbox.Cancel(ada, "1"), approve.Submit(ada, "1", ""),
	} {
		is(t, err, holdfast.ErrDenied)
	}
}
