package msg

import "testing"

func TestEndpointMarksKeepTheirStoredForm(t *testing.T) {
	for stored, marks := range map[string]EndpointMarks{
		"application/x-protobuf":                                 {},
		"application/x-protobuf; halted=1":                       {Off: true},
		"application/x-protobuf; halted=1; restored=2; missed=3": {Off: true, Restored: 2, Missed: 3},
		"application/x-protobuf; missed=3; failing=4; paused=5":  {Missed: 3, Failing: 4, Paused: 5},
	} {
		if got := EndpointMarksOf(stored); got != marks {
			t.Errorf("%s: got %+v, want %+v", stored, got, marks)
		}
		if got := marks.ContentType(); got != stored {
			t.Errorf("%+v: got %s, want %s", marks, got, stored)
		}
	}
}
