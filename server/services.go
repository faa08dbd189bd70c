package server

import "time"

// Services configures services written with the Restate SDKs. The zero value serves none.
type Services struct {
	Listen     string        // --services: the clients' port
	Retention  time.Duration // --services-retention; default 24 hours
	Inactivity time.Duration // --services-inactivity; default 1 minute; negative (the flag's 0): suspend at every wait
	Abort      time.Duration // --services-abort; default 10 minutes
	KeyFile    string        // --services-key: Ed25519, PKCS #8 in PEM
}
