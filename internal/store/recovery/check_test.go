package recovery

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestOwnerOfEarlierDataHasAllOfItsKinds(t *testing.T) {
	log := msg.NewFieldLog([]msg.KindRule{{Kind: "cart"}, {Kind: "user"}, {Kind: `\schedule`}})
	for _, c := range []struct{ kinds, from, want string }{
		{"cart user bill", "", "store"}, {"cart user", "shop", "shop store"}, {"user bill", "", ""}, {"", "", ""},
		{`bill \schedule`, "", "refused"}, {"bill", "store", "store"},
	} {
		d := program.Description{App: "store", RenamedFrom: c.from, Fields: func() []msg.SlotFields { return nil }}
		for name := range strings.FieldsSeq(c.kinds) {
			d.Kinds = append(d.Kinds, msg.Kind{Name: name})
		}
		got := strings.Join(ownersWith(log, d), " ")
		if errors.Is(CheckApp(log, d), ErrOtherApp) {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
