package fleet

import (
	"crypto/sha256"
	"fmt"
)

// ID returns the ID that the deploys of a command share. It follows from the command's idempotency key, so that a
// repetition with that key sends the same requests.
func ID(key string) string {
	sum := sha256.Sum256([]byte(key))
	return fmt.Sprintf("%x", sum[:6])
}

// KeyOf returns the idempotency key of a command's request for one job.
func KeyOf(key, job string) string {
	sum := sha256.Sum256([]byte(job))
	return fmt.Sprintf("%s-%x", key, sum[:8])
}
