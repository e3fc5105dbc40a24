package api

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
)

// Trust has the certificates, as PEM, with which an executor verifies schedulers. A task starts with those of its
// Definition. The leader sends changes through Mesos, which works even if the executor trusts no scheduler any more.
type Trust struct {
	// CA replaces the system roots, unless it is "".
	CA string `json:"ca,omitempty"`
	// ExtraCA adds to the system roots, which in a container are the image's.
	ExtraCA string `json:"extra_ca,omitempty"`
}

// Digest identifies the certificates in a Report. It is 0 only without any.
func (t Trust) Digest() uint32 {
	if t == (Trust{}) {
		return 0
	}
	return max(binary.BigEndian.Uint32(t.mac("")), 1)
}

// trustMessage has a signature because agents do not authenticate the senders of framework messages.
type trustMessage struct {
	Trust     Trust  `json:"trust"`
	Signature []byte `json:"trust_signature"`
}

// Sign returns the data of a framework message. key is the task's Definition.ExecKey.
func (t Trust) Sign(key string) []byte {
	data, _ := json.Marshal(trustMessage{t, t.mac(key)}) // strings and bytes
	return data
}

// VerifyTrust returns the content of a framework message. ok is false unless Sign made it with the same key, which
// must not be empty.
func VerifyTrust(data []byte, key string) (trust Trust, ok bool) {
	var m trustMessage
	if key == "" || json.Unmarshal(data, &m) != nil || !hmac.Equal(m.Signature, m.Trust.mac(key)) {
		return Trust{}, false
	}
	return m.Trust, true
}

func (t Trust) mac(key string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(h, "trust:%d:%s%s", len(t.CA), t.CA, t.ExtraCA)
	return h.Sum(nil)
}
