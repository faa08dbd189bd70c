package msg

import "testing"

func TestEachSortOfReportHasTheTextOfTheLastRelease(t *testing.T) {
	for text, want := range map[string]Unheard{
		"failed: no use":           {Reason: "failed: no use"},
		"stopped work: step 3":     {Kind: UnheardStopped, Reason: "step 3"},
		"unread signals: 2":        {Kind: UnheardUnread, Count: 2},
		"dropped signals: 7":       {Kind: UnheardDropped, Count: 7},
		"old child: ship/a/b":      {Kind: UnheardOldChild, Child: Ref{Kind: "ship", Key: "a/b"}},
		"late success: bank/a pay": {Kind: UnheardLateSuccess, Step: "bank/a pay"},
	} {
		var got Unheard
		got.SetText(text)

		if got != want || want.Text() != text {
			t.Errorf("%s: got %+v and the text %q, want %+v", text, got, want.Text(), want)
		}
	}
}
