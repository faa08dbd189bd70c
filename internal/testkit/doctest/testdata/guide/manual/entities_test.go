package shop

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

// The version after the page's keeps toCents, which then gets the entries of both earlier ones.
func TestPricesSurviveTheNextVersion(t *testing.T) {
	var cents int64
	for version, stored := range []string{`{"Count":1,"Euros":3}`, `{"Count":2,"Cents":450}`} {
		entry, err := lineOptions.MigrateEntry(version, "Lines", []byte(stored))
		check.NoError(t, err)
		encoded, err := json.Marshal(entry)
		check.NoError(t, err)

		var line Line
		check.NoError(t, json.Unmarshal(encoded, &line))
		cents += line.Count * line.Cents
	}
	if cents != 1200 {
		t.Errorf("got %d cents, want 1200", cents)
	}
}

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
