package ui

import (
	"net/http"
	"net/url"
)

// action declares an operation on an object. form.go turns each declaration into a form with the same safeguards.
type action struct {
	name      string // last part of its path: …/do/NAME
	operation string // API operation that it calls
	label     string // text of the button that opens the form and of the one that submits it
	explain   string // what will happen
	danger    bool   // show the button as dangerous; for production jobs, also require the job's name to be typed

	// basis loads the object. The form shows it, and does nothing if it has changed by the time of the submission.
	// values are the inputs, which may name the object.
	basis func(v *visit, values url.Values) (subject, error)
	// needsNoBasis says why nothing that others change can alter the effect. An action has either this or a basis.
	needsNoBasis string

	// fields returns the inputs. It may be nil.
	fields func(*visit) ([]field, error)
	// preview returns lines that describe the effect of the values. Only an effect that was shown can be submitted. It
	// may be nil.
	preview      func(v *visit, values url.Values) ([]string, error)
	previewLabel string // text of the button that refreshes the preview
	// warn returns warnings for the form when it opens. They never hold up the action. It may be nil.
	warn func(v *visit) []string

	do func(v *visit, in submission) (result, error)
}

// result is what an action has done.
type result struct {
	// text is in the past tense, so that it stays true when the object changes again.
	text string
	next string // path of the next page, or "" for the object's own
	// token is the text of a new token.
	token string
}

// addAllActions registers the actions of all pages.
func (s *Server) addAllActions() {
	s.addAgentActions()
	s.addClusterActions()
	s.addDedicationActions()
	s.addDeployActions()
	s.addGrantActions()
	s.addJobActions()
	s.addPoolActions()
	s.addQuotaActions()
	s.addRepositoryActions()
	s.addRunActions()
	s.addSecretActions()
	s.addTaskActions()
	s.addTokenActions()
	s.addVolumeActions()
	s.addWebhookActions()
	s.addWorkflowActions()
}

// addActions registers actions for the objects at a route.
func (s *Server) addActions(route string, actions ...*action) {
	for _, a := range actions {
		path := route + "/do/" + a.name
		if (a.basis == nil) == (a.needsNoBasis == "") {
			panic("ui: " + path + " must have a basis, or say why it needs none")
		}
		s.actions[route] = append(s.actions[route], a)
		s.router.Handle(path, formHandler{s, a}).Methods(http.MethodGet, http.MethodPost)
	}
}

// Actions returns the path template of each action's form, with the reason why it needs no basis, or "" if it has one.
func (s *Server) Actions() map[string]string {
	all := map[string]string{}
	for route, actions := range s.actions {
		for _, a := range actions {
			all[route+"/do/"+a.name] = a.needsNoBasis
		}
	}
	return all
}
