package answer

// PendingRequest is the answer to a request to a run that has not replied yet.
type PendingRequest struct {
	Key    string `json:"key"`    // the idempotency key, with which the caller asks again
	Status string `json:"status"` // pending
}
