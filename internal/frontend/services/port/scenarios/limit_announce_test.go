package scenarios

import (
	"strconv"
	"testing"
	"time"
)

// Goal: the debounce and the backlog of a service also see the invocations that wait at the limit of their handler.

func (s *site) wantNoTenants() {
	s.t.Helper()
	s.want("GET "+serviceQueue+"/keys", `"keys":\[\]`)
}

func TestNarrowHandlerKeepsTheDebounceOfItsService(t *testing.T) {
	for _, limit := range []string{` {"concurrency":1}`, ` {"concurrency":1,"backlog":1}`, ` {"rate":1,"per":"2m"}`, `/keys {"debounce":"5s"}`} {
		t.Run(limit, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				s.want("PATCH "+serviceQueue+`/keys {"debounce":"1m"}`, "^200")
				s.want("PATCH "+handlerQueue+limit, "^200")
				s.startNaps(4)
				s.crash()
				s.startNaps(4)
				s.wantAllEnded(1)
				s.wantNoTenants()
			})
		})
	}
}

func TestNarrowHandlerKeepsTheLastRecordOfABatch(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want("PATCH "+serviceQueue+`/keys {"debounce":"1m"}`, "^200")
		s.want("PATCH "+serviceQueue+`:send {"concurrency":1}`, "^200")
		for n := range burstInputs {
			s.broker.Append("orders", record(strconv.Itoa(n/10), strconv.Itoa(n)))
		}
		s.setSource("orders", "service/Mail/send", `,"limit_key":"key"`)
		time.Sleep(2 * time.Minute)
		s.wantCalls(lastOfBursts("Mail//send %[2]d")...)
		s.wantNoTenants()
	})
}

func TestNarrowHandlerKeepsTheBacklogOfItsService(t *testing.T) {
	for _, level := range []string{"", "/keys"} {
		t.Run(level, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				s.want("PATCH "+serviceQueue+level+` {"concurrency":3,"backlog":2}`, "^200")
				s.want("PATCH "+handlerQueue+` {"concurrency":1}`, "^200")
				s.startNaps(8)
				s.crash()
				s.wantAllEnded(5)
				s.wantNoTenants()
			})
		})
	}
}

func TestInvocationThatItsHandlerRefusesSupersedesNone(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want("PATCH "+serviceQueue+`/keys {"debounce":"1m"}`, "^200")
		s.want("PATCH "+handlerQueue+` {"backlog":1}`, "^200")
		s.want("POST "+handlerQueue+"/pause", "^200")
		s.startNaps(2)
		s.want("POST "+handlerQueue+"/resume", "^200")
		s.wantAllEnded(1)
	})
}

func TestRemovedLimitLeavesNoAnnouncement(t *testing.T) {
	for _, removed := range []string{serviceQueue, handlerQueue} {
		t.Run(removed, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				s.want("PATCH "+serviceQueue+` {"concurrency":1}`, "^200")
				s.want("PATCH "+handlerQueue+` {"concurrency":1}`, "^200")
				s.startNaps(4)
				s.want("POST "+removed+"/remove", "^200")
				time.Sleep(2 * napTime)
				s.want("PATCH "+serviceQueue+` {"concurrency":1}`, "^200")
				s.wantAllEnded(4)
				s.wantNoTenants()
			})
		})
	}
}
