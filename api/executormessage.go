package api

import (
	"crypto/hmac"
	"crypto/sha256"
)

// signable is the content of a framework message from the leader to an executor. Such messages have a signature because
// agents do not authenticate their senders.
type signable interface {
	// signedText covers all fields, after a prefix that is unique to the type.
	signedText() string
}

func signatureOf(content signable, key string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte(content.signedText()))
	return h.Sum(nil)
}

func isSigned(content signable, signature []byte, key string) bool {
	return hmac.Equal(signature, signatureOf(content, key))
}
