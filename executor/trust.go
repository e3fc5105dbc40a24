package executor

import (
	"log"

	"github.com/perigee-sched/perigee/api"
)

// handleTrust handles a framework message that replaces the CAs, and reports whether it was one.
func (t *task) handleTrust(data []byte) bool {
	if t.definition == nil {
		return false
	}
	trust, ok := api.VerifyTrust(data, t.definition.ExecKey)
	if !ok {
		return false
	}
	log.Print("received the current CAs of schedulers and agents")
	if err := t.session.TrustCA(trust.AgentCA); err != nil {
		log.Printf("trust the agents' CA: %v", err)
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trust.Set(trust)
	if err := t.secrets.UpdateCAFile(); err != nil {
		log.Printf("update the file in PERIGEE_CA: %v", err)
		return true // unconfirmed, so the leader repeats it
	}
	if hasReported := t.lastStatus.State != ""; hasReported && !t.terminal {
		t.sendLocked(t.lastStatus, t.lastReport)
	}
	return true
}
