package mesos

import (
	"errors"
	"log/slog"

	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// Translator translates messages like a Driver, but without connections. It is for simulations that pass
// on the messages themselves.
type Translator struct{ session *session }

// NewTranslator returns a Translator without a subscription.
func NewTranslator(o Options) *Translator {
	o.Logger = slog.New(slog.DiscardHandler)
	d := New(o)
	return &Translator{&session{driver: d, seenAgents: map[string]bool{}}}
}

// Subscribe returns the SUBSCRIBE message for a core.Subscribe.
func (t *Translator) Subscribe(s core.Subscribe) *scheduler.Call {
	t.session.options.Store(nil)
	t.session.addRoles(s.Roles)
	return subscribeCall(t.session.driver.o.Framework, s)
}

// Subscribed starts a subscription, which invalidates the offers of the last one.
func (t *Translator) Subscribed(framework string) {
	t.session.driver.offers.clear()
	clear(t.session.seenAgents)
	t.session.launcher = t.session.driver.newLauncher(framework)
}

// Call returns the message for a core.Call. It returns an error if an Accept was not possible; see
// session.message.
func (t *Translator) Call(c core.Call) (*scheduler.Call, error) { return t.session.message(c) }

// UpdateResponse converts the master's response to a core.UpdateRoles. isFinal is false if the subscription has ended.
func (*Translator) UpdateResponse(c core.UpdateRoles, status int, text string) (e core.RolesUpdated, isFinal bool) {
	return updateResponse(c, status, text)
}

// Rejection converts the message of an ERROR event, which ends the subscription.
func (*Translator) Rejection(message string) core.Disconnected {
	err := classifyRejection(message)
	return core.Disconnected{Reason: err.Error(), RefusesRoles: errors.As(err, new(roleRefusal))}
}

// Agents converts the master's list of agents for core.
func (t *Translator) Agents(list *master.Response_GetAgents) core.Agents {
	return t.session.coreAgents(list, nil)
}

// AgentsDue reports whether the master's agents should be listed soon. It returns true once per trigger.
func (t *Translator) AgentsDue() bool {
	select {
	case <-t.session.driver.agentsDue:
		return true
	default:
		return false
	}
}

// Event returns the input for core that an event results in, nil if there is none.
func (t *Translator) Event(e *scheduler.Event) core.Input { return t.session.translate(e) }
