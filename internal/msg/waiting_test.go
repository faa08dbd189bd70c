package msg

import "testing"

func TestItemIDHasOneText(t *testing.T) {
	for text, want := range map[string]bool{"17": true, "17.1": true, "": false, "0": false, "17.0": false, "17.": false, "017": false, "+1": false,
		"1.2.3": false, "x": false, "99999999999999999999": false} {
		if id, ok := ParseItemID(text); ok != want || ok && id.String() != text {
			t.Errorf("%q: got %v, %v, want valid: %v", text, id, ok, want)
		}
	}
}

// Nodes of release 0.3.0 decode no subject above SubjectDeadLetters.
func TestSurveyOfItemsHasASubjectThatOlderNodesDecode(t *testing.T) {
	want := Survey{Subject: SubjectWaiting, Kind: "bill"}
	if r := want.Request(); r.Operation != OperationWaiting || r.Survey.Subject > SubjectDeadLetters || r.Surveyed() != want {
		t.Errorf("got operation %d and %+v, want OperationWaiting with an old subject", r.Operation, r.Survey)
	}
}
