package scenarios

import (
	"strconv"
	"testing"
	"time"
)

func TestDebounceOfAPlainServiceKeepsTheLastItemOfEachSubject(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want("PATCH "+serviceQueue+`/keys {"debounce":"1m"}`, "^200")
		s.subscribe("mails", "service/Mail/send")
		s.setSource("orders", "service/Mail/bytes", "")
		for n, subject := range []string{"a", "b", "a"} {
			s.publish(subject, strconv.Itoa(n))
			s.broker.Append("orders", record(subject, strconv.Itoa(n)))
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Minute)
		s.wantCalls("Mail//send 1", "Mail//send 2", "Mail//bytes 1", "Mail//bytes 2")
	})
}
