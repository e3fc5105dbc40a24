package api

import (
	"encoding/json"
	"fmt"
)

// HealthSkip tells an executor not to end its task for a failing health check. The zero value ends a skip.
type HealthSkip struct {
	// Until is the end by the scheduler's clock, in Unix ms. The executor only repeats it in each Report.
	Until int64 `json:"until"`
	// For is the remaining time, so the agent's clock need not agree with the scheduler's.
	For Duration `json:"for"`
}

type healthSkipMessage struct {
	Skip      HealthSkip `json:"skip_health"`
	Signature []byte     `json:"skip_health_signature"`
}

// Sign returns the data of a framework message. key is the task's Definition.ExecKey.
func (s HealthSkip) Sign(key string) []byte {
	data, _ := json.Marshal(healthSkipMessage{s, signatureOf(s, key)}) // numbers and bytes
	return data
}

// VerifyHealthSkip returns the content of a framework message. ok is false unless Sign made it with the same key.
func VerifyHealthSkip(data []byte, key string) (skip HealthSkip, ok bool) {
	var m healthSkipMessage
	if json.Unmarshal(data, &m) != nil || !isSigned(m.Skip, m.Signature, key) {
		return HealthSkip{}, false
	}
	return m.Skip, true
}

func (s HealthSkip) signedText() string {
	return fmt.Sprintf("skip-health:%d:%d", s.Until, s.For.Millis())
}
