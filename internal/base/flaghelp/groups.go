package flaghelp

// Serve returns the groups of the command serve, the most needed first. Some of the flags
// exist only in applications, and some only in the command holdfast.
func Serve() []Group {
	return []Group{
		{"Getting started", []string{"data", "listen", "site", "console"}},
		{"Logs and errors", []string{"log-level", "log-format", "verbose-errors"}},
		{"TLS and access", []string{
			"tls-cert", "tls-key", "tokens", "tls-client-ca", "insecure", "host", "site-allow-origin", "allow-url", "allow-endpoint", "audit-log", "only-http",
		}},
		{"Single sign-on (OpenID Connect)", []string{
			"oidc-issuer", "oidc-audience", "oidc-grant", "oidc-role-claim", "oidc-name-claim", "oidc-client-secret-file",
		}},
		{"Storage and retention", []string{"encryption-keys", "partitions", "retention", "signal-retention", "compact-after", "backup-log-bytes"}},
		{"Memory and load", []string{"memory-bytes", "memory", "executors", "no-overload-control"}},
		{"Shutdown, upgrades and repair", []string{"shutdown-timeout", "keep-format", "renamed-from", "accept-loss"}},
		{"Replicas", []string{"replicas", "advertise", "heartbeat"}},
		{"Cluster on PostgreSQL", []string{
			"cluster", "cluster-file", "database-wait", "groups", "balance", "confirm-replies", "files", "files-keep", "files-cache", "files-cache-bytes",
		}},
		{"Workers", []string{"pool", "worker-lease"}},
		{"Brokers and webhooks", []string{"broker", "hook", "connect"}},
		{"Services in other languages", []string{
			"services", "services-key", "services-allow-origin", "services-retry", "services-retention", "services-inactivity", "services-abort",
		}},
		{"KAR and Cloudstate", []string{"kar-lease", "kar-attempts", "kar-promise-retention", "kar-broker", "cloudstate-broker"}},
	}
}

// Work returns the groups of the command work.
func Work() []Group {
	return []Group{
		{"Getting started", []string{"pool", "server"}},
		{"TLS and access", []string{"token-file", "token", "tls-ca", "client-cert", "client-key"}},
		{"Load and shutdown", []string{"slots", "no-overload-control", "shutdown-timeout"}},
		{"Logs and monitoring", []string{"log-level", "log-format", "listen"}},
	}
}
