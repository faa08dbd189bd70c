package msg

import "testing"

func TestEachSortOfReportHasTheTextOfTheLastRelease(t *testing.T) {
	for text, want := range map[string]Unheard{
		"failed: no use":           {Reason: "failed: no use"},
		"stopped work: step 3":     {Kind: UnheardStopped, Reason: "step 3"},
		"unread signals: 2":        {Kind: UnheardUnread, Count: 2},
		"doubtful signals: 7":      {Kind: UnheardDoubtful, Count: 7},
		"late success: bank/a pay": {Kind: UnheardLateSuccess, Step: "bank/a pay"},
	} {
		var got Unheard
		got.SetTexts("", text)

		if got != want || want.Text() != text {
			t.Errorf("%s: got %+v and the text %q, want %+v", text, got, want.Text(), want)
		}
	}
}

func TestReportAboutAViewHasTheTextsOfTheLastRelease(t *testing.T) {
	var got Unheard
	got.SetTexts("index of view open", "stopped work: it panics")
	handler, text := got.Texts()

	want := Unheard{Kind: UnheardView, View: "open", Reason: "stopped work: it panics"}
	if got != want || handler != "index of view open" || text != want.Reason {
		t.Errorf("got %+v with the texts %q and %q, want %+v", got, handler, text, want)
	}
}
