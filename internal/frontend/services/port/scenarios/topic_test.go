package scenarios

import (
	"testing"
	"time"
)

func eventOf(subject, data string) string {
	return `{"specversion":"1.0","id":"e` + subject + `","source":"/","type":"t","subject":"` + subject + `","data":` + data + `}`
}

// publish adds an event to the topic "paid".
func (s *site) publish(subject, data string) {
	s.t.Helper()
	s.want("POST /v1/topics/paid "+eventOf(subject, data), "^20", "Content-Type: application/cloudevents+json")
}

func (s *site) subscribe(name, to string) {
	s.t.Helper()
	s.want("PUT /v1/topics/paid/subscriptions/"+name+` {"to":"`+to+`"}`, "^20")
}

func TestEventsThatNoHandlerTakesAreDeadLetters(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.subscribe("mail", "service/Mail/send")
		s.subscribe("orders", "service/Order/run")
		s.publish("ada", "1")
		s.publish("ada", "2")
		binary := []string{"Content-Type: x/y", "ce-specversion: 1.0", "ce-id: 3", "ce-source: /", "ce-type: t"}
		s.want("POST /v1/topics/paid \x01\xfe", "^20", binary...)
		s.want("POST /v1/topics/paid \x02\xfe", "^20", append(binary, "ce-subject: ada")...)
		time.Sleep(time.Second)
		s.wantCalls("Mail//send 1", "Mail//send 2", "Order/ada/run 1", "Order/3/run \x01\xfe")
		repeated := s.want("GET /v1/dead-letters?kind=invocation", `"id":"([^"]+)".*already`)
		s.want("POST /v1/dead-letters/"+repeated+"/redeliver", "^20") // the key still has its run
		time.Sleep(time.Second)
		s.want("DELETE /v1/topics/paid/events?subject=ada", `"erased":3,"dead_letters":3`)
		letter := s.want("GET /v1/dead-letters", `"id":"([^"]+)".*the input is not JSON`)
		s.subscribe("mail", "service/Mail/bytes")
		s.want("POST /v1/dead-letters/"+letter+"/redeliver", "^20")
		time.Sleep(time.Second)
		s.wantCalls("Mail//send 1", "Mail//send 2", "Order/ada/run 1", "Order/3/run \x01\xfe", "Mail//bytes \x01\xfe")
	})
}

func TestEventsWaitForTheirRemovedHandler(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.subscribe("carts", "service/Cart/add")
		s.subscribe("gone", "service/Mail/send")
		s.want("DELETE /v1/topics/paid/subscriptions/gone", "^20")
		s.remove()
		s.publish("ada", "1")
		time.Sleep(time.Hour)
		s.want("GET /v1/overview", `"connections":\[\{"type":"subscription","name":"paid carts","problem":"[^}]*not registered[^}]*\}\]`)
		s.want("GET /ui/", `The subscription paid carts.*href="/ui/topics"`)
		s.want("GET /v1/topics/paid", `"kind":"service/Cart","handler":"add","next":0,.*not registered`)
		s.register()
		time.Sleep(31 * time.Second)
		s.wantCalls("Cart/ada/add 1")
		s.wantNoProblem()
	})
}
