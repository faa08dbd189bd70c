package web

import (
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
)

const (
	// answerTime is the timeout for writing one piece of an answer. It is longer than
	// bodyTime, because net/http may first read the rest of the request body.
	answerTime = 2 * bodyTime
	// answerBytesPiece is the size of a piece. A client has to read 2 kB/s.
	answerBytesPiece = 256 << 10
)

// Write writes the body of an answer in pieces. It fails if the client does not read a
// piece within two minutes.
func Write(w http.ResponseWriter, body []byte) error {
	for len(body) > answerBytesPiece {
		limitWrite(w)
		if _, err := w.Write(body[:answerBytesPiece]); err != nil {
			return err
		}
		body = body[answerBytesPiece:]
	}
	limitWrite(w)
	_, err := w.Write(body)
	return err
}

// limitWrite sets the timeout for the next write. net/http removes it at the end of the
// request.
func limitWrite(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(answerTime)) // fails for response writers without deadlines, as in tests
}

// Error answers with a status and a bounded message in plain text.
func Error(w http.ResponseWriter, message string, status int) {
	http.Error(w, excerpt.Of(message), status)
}
