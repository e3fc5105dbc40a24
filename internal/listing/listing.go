// Package listing is the message with which the leader tells an executor whether routers should send traffic to its
// task.
//
// The tools that route by Mesos's tasks read only the state: they list a task if it is TASK_RUNNING. So the executor of
// an unlisted task reports TASK_STARTING instead, and the scheduler's driver translates that back. An executor responds
// to each message with a status update, and the leader repeats the message until the state is right.
package listing

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// message has a signature because agents do not authenticate the senders of framework messages.
type message struct {
	Listed    bool   `json:"listed"`
	Signature []byte `json:"listing_signature"`
}

// Sign returns the data of the framework message. key is the task's api.Definition.ExecKey.
func Sign(isListed bool, key string) []byte {
	data, _ := json.Marshal(message{isListed, mac(isListed, key)}) // a bool and bytes
	return data
}

// Verify returns the content of a framework message. ok is false unless Sign made it with the same key.
func Verify(data []byte, key string) (isListed, ok bool) {
	var m message
	if json.Unmarshal(data, &m) != nil || !hmac.Equal(m.Signature, mac(m.Listed, key)) {
		return false, false
	}
	return m.Listed, true
}

func mac(isListed bool, key string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(h, "listed:%t", isListed)
	return h.Sum(nil)
}
