//go:build integration

package export

import (
	"database/sql"
	"encoding/json"
	"testing"

	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestRepeatedAndLateExportsLeaveTheNewestRow(t *testing.T) {
	fulltest.Slow(t, "starts PostgreSQL")
	db, _ := sql.Open("pgx", database.ForTest(t).URL())
	defer db.Close()
	if _, err := db.Exec(Table); err != nil {
		t.Fatal(err)
	}
	first := holdfasttest.Turn(deposit, Account{}, 5).State
	second := holdfasttest.Turn(deposit, first, 7).State
	for _, a := range []Account{first, second, second, first} {
		input, _ := json.Marshal(a)
		if o := App(db).Program().Perform(t.Context(), &msg.TaskRun{Task: msg.Task{Activity: "export", Input: msg.Payload{Body: input}}}, nil); o.Err != nil {
			t.Fatal(o.Err)
		}
	}
	var got int
	if err := db.QueryRow("SELECT sum(balance) FROM accounts").Scan(&got); got != 12 {
		t.Errorf("got %d, %v; want 12", got, err)
	}
}
