package api

import "slices"

// Actions are the IDs of the operations that the caller may perform on an object now, such as "promote-deploy": the
// caller's role permits them, and in the object's state they would succeed and have an effect. Only reads have them.
type Actions []string

// Has reports whether the operation with this ID is among the actions.
func (a Actions) Has(operation string) bool { return slices.Contains(a, operation) }

// ActionRollBackTo is the action of a deploy that the operation "roll-back" can return to, with `to`. A deploy's action
// "roll-back" undoes that deploy.
const ActionRollBackTo = "roll-back-to"
