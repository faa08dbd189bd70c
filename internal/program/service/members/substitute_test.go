package members

import (
	"fmt"
	"strings"
	"testing"
)

func TestSubstituteSharesAStructWithAnExpectedFieldThatIsAbsent(t *testing.T) {
	type Extension struct{ Origin string }
	type invoice struct {
		*Extension
		Cents int
		Note  string `json:",omitzero"`
		Payer *address
		Lines []line
	}

	for text, want := range map[string]string{
		`{"Amount":5,"Lines":null}`:                                         "Amount[Cents]",
		`{"Amount":0,"Lines":null}`:                                         "",
		`{"cents":5,"Lines":null,"Fee":1}`:                                  "",
		`{"Cents":5}`:                                                       "",
		`{"Cents":5,"Fee":1,"Lines":[{"Article":"a"}]}`:                     "",
		`{"Cents":5,"Lines":[],"Payer":{"City":"a","Code":"b"}}`:            "Payer.Code[Payer.Zip]",
		`{"Lines":[{"Article":"a","Count":1,"N":1},{"Article":"b","N":2}]}`: "Lines.N[Lines.Count]",
	} {
		var found strings.Builder
		for _, e := range formOf[invoice]().Substitutes([]byte(text)) {
			fmt.Fprint(&found, e.Path, e.Absent)
		}
		if got := found.String(); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
