package api

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
)

// Trust has the certificates, as PEM, with which an executor verifies schedulers and its agent. A task starts with
// those of its Definition and its executor's environment. The leader sends changes through Mesos, which works even if
// the executor trusts no scheduler any more.
type Trust struct {
	// CA replaces the system roots, unless it is "".
	CA string `json:"ca,omitempty"`
	// ExtraCA adds to the system roots, which in a container are the image's.
	ExtraCA string `json:"extra_ca,omitempty"`
	// AgentCA verifies the agent; "" means the system roots.
	AgentCA string `json:"agent_ca,omitempty"`
}

// Digest identifies the certificates in a Report. It is 0 only without any.
func (t Trust) Digest() uint32 {
	if t == (Trust{}) {
		return 0
	}
	return max(binary.BigEndian.Uint32(signatureOf(t, "")), 1)
}

type trustMessage struct {
	Trust     Trust  `json:"trust"`
	Signature []byte `json:"trust_signature"`
}

// Sign returns the data of a framework message. key is the task's Definition.ExecKey.
func (t Trust) Sign(key string) []byte {
	data, _ := json.Marshal(trustMessage{t, signatureOf(t, key)}) // strings and bytes
	return data
}

// VerifyTrust returns the content of a framework message. ok is false unless Sign made it with the same key, which
// must not be empty.
func VerifyTrust(data []byte, key string) (trust Trust, ok bool) {
	var m trustMessage
	if key == "" || json.Unmarshal(data, &m) != nil || !isSigned(m.Trust, m.Signature, key) {
		return Trust{}, false
	}
	return m.Trust, true
}

func (t Trust) signedText() string {
	return fmt.Sprintf("trust:%d:%d:%s%s%s", len(t.CA), len(t.ExtraCA), t.CA, t.ExtraCA, t.AgentCA)
}
