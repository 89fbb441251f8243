package cli

import "cmp"

// A pipeline is the run of a CI system that this process is part of. It is zero outside of one.
type pipeline struct {
	actor string // who started it, if the system says so
	url   string // unique to the run
}

// currentPipeline reads the variables of the common CI systems.
func currentPipeline(env func(string) string) pipeline {
	switch {
	case env("GITHUB_RUN_ID") != "": // also Gitea and Forgejo
		return pipeline{
			cmp.Or(env("GITHUB_TRIGGERING_ACTOR"), env("GITHUB_ACTOR")),
			env("GITHUB_SERVER_URL") + "/" + env("GITHUB_REPOSITORY") + "/actions/runs/" + env("GITHUB_RUN_ID"),
		}
	case env("GITLAB_CI") != "":
		return pipeline{env("GITLAB_USER_LOGIN"), env("CI_PIPELINE_URL")}
	case env("BUILDKITE") != "":
		return pipeline{env("BUILDKITE_BUILD_CREATOR"), env("BUILDKITE_BUILD_URL")}
	case env("CIRCLECI") != "":
		return pipeline{env("CIRCLE_USERNAME"), env("CIRCLE_BUILD_URL")}
	case env("BUILD_TAG") != "": // Jenkins, which sets BUILD_URL only if it knows its own address
		return pipeline{env("BUILD_USER_ID"), cmp.Or(env("BUILD_URL"), env("BUILD_TAG"))}
	}
	return pipeline{}
}
