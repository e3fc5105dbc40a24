// Package execstream is the protocol between a scheduler and an executor that runs a command of `perigee exec`.
//
// Executors listen on no port, so a session begins in three steps:
//
//  1. The leader sends the executor a signed Invitation, as a Mesos framework message.
//  2. The executor opens a WebSocket to the scheduler that has the client, and presents the invitation's proof.
//  3. That scheduler sends Start. Input and output follow, until the executor sends Exit, Refused or TaskEnded.
//
// An invitation for files begins a session of the sandbox browser instead, which can run no command: see Browse.
//
// The scheduler closes the connection. If it does so early, the executor kills the command. Executors outlive upgrades
// of schedulers, so both sides ignore unknown kinds of messages.
package execstream

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
)

const (
	// Path is where executors connect to a scheduler.
	Path = "/v1/executor/exec"
	// HeaderProof is the header of that request with Invitation.Proof.
	HeaderProof = "X-Perigee-Exec-Proof"
)

// Invitation asks a task's executor to connect to a scheduler.
type Invitation struct {
	Task      string `json:"task"`
	Scheduler string `json:"scheduler"`       // its URL
	Ticket    string `json:"ticket"`          // random, and valid for one connection
	Files     bool   `json:"files,omitempty"` // the session reads files, instead of running a command
}

// frameworkMessage has a signature because agents do not authenticate the senders of framework messages.
type frameworkMessage struct {
	Exec      Invitation `json:"exec"`
	Signature string     `json:"signature"`
}

// Sign returns the data of the framework message. key is the task's api.Definition.ExecKey.
func (i Invitation) Sign(key string) []byte {
	data, _ := json.Marshal(frameworkMessage{i, i.mac(key, "invitation")}) // cannot fail for these types
	return data
}

// Verify returns the invitation in a framework message, or an error unless it is signed with key.
func Verify(data []byte, key string) (Invitation, error) {
	var m frameworkMessage
	if err := json.Unmarshal(data, &m); err != nil {
		return Invitation{}, err
	}
	if key == "" || !hmac.Equal([]byte(m.Signature), []byte(m.Exec.mac(key, "invitation"))) {
		return Invitation{}, errors.New("it is not signed with the current task's key")
	}
	return m.Exec, nil
}

// Proof shows a scheduler that the executor has both the invitation and the task's key, without revealing the key.
func (i Invitation) Proof(key string) string { return i.mac(key, "proof") }

func (i Invitation) mac(key, purpose string) string {
	if i.Files {
		purpose += " for files"
	}
	h := hmac.New(sha256.New, []byte(key))
	for _, part := range []string{purpose, i.Task, i.Scheduler, i.Ticket} {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	return hex.EncodeToString(h.Sum(nil))
}
