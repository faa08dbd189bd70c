package shop

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestTransferLosesNoArticle(t *testing.T) {
	holdfasttest.Once(t, holdfast.NewApp("shop", Parts()), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for _, owner := range []string{"alice", "bob"} {
			_, err := PutLine.Call(c, owner, Put{"tea", Line{2, 450}})
			check.NoError(t, err)
		}
		if _, err := Transfer.Call(c, "alice", ""); err == nil {
			t.Error("a transfer to an empty key has succeeded")
		}
		for _, to := range []string{"alice", "bob"} {
			_, err := Transfer.Call(c, "alice", to)
			check.NoError(t, err)
			w.Sleep(c, time.Second)
		}
		if got, err := Total.Call(c, "bob", holdfast.None); got != 1800 {
			t.Errorf("Bob has %d cents, %v; want 1800", got, err)
		}
	})
}

func TestReceivedArticlesDoNotExpireWithAnOldBasket(t *testing.T) {
	holdfasttest.Once(t, holdfast.NewApp("shop", Parts()), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := PutLine.Call(c, "bob", Put{"jam", Line{1, 100}})
		check.NoError(t, err)
		w.Sleep(c, 30*24*time.Hour-time.Hour)

		_, err = PutLine.Call(c, "alice", Put{"tea", Line{2, 450}})
		check.NoError(t, err)
		_, err = Transfer.Call(c, "alice", "bob")
		check.NoError(t, err)
		w.Sleep(c, 2*time.Hour)

		if got, err := Total.Call(c, "bob", holdfast.None); got != 1000 {
			t.Errorf("Bob has %d cents, %v; want 1000", got, err)
		}
	})
}
