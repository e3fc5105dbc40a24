package api

// ProceedRequest is a request to restart an instance, or to resume a deploy.
type ProceedRequest struct {
	Reason string `json:"reason,omitempty"` // why, for people
	// Stop working tasks without checking that their replacements can get their images, artifacts and secrets.
	Unchecked bool `json:"unchecked,omitempty"`
}
