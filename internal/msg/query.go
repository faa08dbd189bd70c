package msg

// WaitingQueries are the queries that local steps have put off. A loop of such steps never waits, so the turn that
// ends a pass answers them. They are never stored.
type WaitingQueries []WaitingQuery

// WaitingQuery is one of those queries.
type WaitingQuery struct {
	Message  Message
	Order    uint64   // identifies it in its queue
	PassedBy int      // at least so many of the run's signals have come after it
	Answer   *Outcome // the program sets it; nil if the query has to wait on
}
