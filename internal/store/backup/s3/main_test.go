package s3

import (
	"log"
	"os"
	"testing"
)

// TestMain keeps the SDK of AWS from the files of the user and the role of the machine, even if a test lacks its keys.
func TestMain(m *testing.M) {
	for name, value := range map[string]string{"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull} {
		if err := os.Setenv(name, value); err != nil {
			log.Fatal(err)
		}
	}
	m.Run()
}
