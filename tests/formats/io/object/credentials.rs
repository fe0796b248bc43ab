//! Which settings and credentials are used, if there are several. All services stand in for the real ones on this
//! machine.

use std::path::Path;
use std::time::{Duration, Instant};

use support::http::StandIn;
use support::launch::veritar;
use support::scratch;

use super::servers::SECRET;

const CONFIG: &str = "[profile dev]\nregion = eu-central-1\nservices = local\n\
                      [services local]\ndynamodb =\n  endpoint_url = http://127.0.0.1:9\ns3 =\n  endpoint_url = URL\n\
                      [profile role]\nrole_arn = arn:aws:iam::1:role/backup\nsource_profile = role\n\
                      [profile assumed]\nrole_arn = arn:aws:iam::1:role/backup\nsource_profile = dev\n\
                      [profile login]\nlogin_session = arn:aws:sts::1:assumed-role/admin/me\n";

const EMPTY_LIST: &str =
    "<ListBucketResult><Name>backups</Name><KeyCount>0</KeyCount><IsTruncated>false</IsTruncated></ListBucketResult>";

/// Runs `verify` with these variables. None of the machine's own settings count, and nothing beyond it can be reached.
fn verify(folder: &Path, url: &str, variables: &[(&str, &str)]) -> (i32, String) {
    let mut command = veritar();
    command.env("HOME", folder).env("AWS_EC2_METADATA_DISABLED", "true").env("AWS_MAX_ATTEMPTS", "1");
    command.envs(variables.iter().copied()).args(["verify", url]);
    let output = command.output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap() + &String::from_utf8(output.stderr).unwrap();
    assert!(!text.contains(SECRET), "a secret is shown: {text}");
    (output.status.code().unwrap(), text)
}

/// An empty bucket.
fn no_such_key(request: &str) -> (u16, String) {
    if request.contains("list-type=2") {
        return (200, EMPTY_LIST.to_owned());
    }
    (404, "<Error><Code>NoSuchKey</Code><Message>The specified key does not exist.</Message></Error>".to_owned())
}

#[test]
fn a_named_profile_wins_in_a_container() {
    let folder = scratch();
    let store = StandIn::start(no_such_key);
    let container = StandIn::start(|_| {
        let expiration = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1);
        let keys = format!(r#""AccessKeyId":"of-container","SecretAccessKey":"{SECRET}","Token":"container-token""#);
        (200, format!(r#"{{{keys},"Expiration":"{expiration}"}}"#))
    });
    std::fs::create_dir(folder.path().join(".aws")).unwrap();
    std::fs::write(folder.path().join(".aws/config"), CONFIG.replace("URL", &store.url)).unwrap();
    let keys =
        |name: &str, key: &str| format!("[{name}]\naws_access_key_id = {key}\naws_secret_access_key = {SECRET}\n");
    let credentials = keys("dev", "of-profile") + "stray\n" + &keys("role", "of-role") + &keys("default", "of-default");
    std::fs::write(folder.path().join(".aws/credentials"), credentials).unwrap();
    let token = folder.path().join("token");
    std::fs::write(&token, "authorization").unwrap();
    let (own, endpoint) = (format!("{}/keys", container.url), ("AWS_ENDPOINT_URL", store.url.as_str()));
    let in_container = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", own.as_str()),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token.to_str().unwrap()),
    ];
    let of_user = [("AWS_ACCESS_KEY_ID", "of-user"), ("AWS_SECRET_ACCESS_KEY", SECRET)];
    let empty =
        [("AWS_SESSION_TOKEN", ""), ("AWS_REGION", ""), ("AWS_SKIP_SIGNATURE", ""), ("AWS_ENDPOINT_URL_S3", "")];
    for (variables, expected) in [
        // The endpoint is that of S3 in the `services` section.
        ([&in_container[..], &[("AWS_PROFILE", "dev")]].concat(), "of-profile/DATE/eu-central-1/"),
        (vec![("AWS_DEFAULT_PROFILE", "dev")], "of-profile/DATE/eu-central-1/"),
        (vec![("AWS_PROFILE", "dev"), ("AWS_DEFAULT_PROFILE", "role")], "of-profile/DATE/eu-central-1/"),
        (vec![endpoint, ("AWS_PROFILE", "role")], "of-role/DATE/us-east-1/"),
        ([&in_container[..], &[endpoint]].concat(), "of-container/DATE/us-east-1/"),
        ([&in_container[..], &of_user, &[("AWS_PROFILE", "dev")]].concat(), "of-user/DATE/eu-central-1/"),
        ([&of_user[..], &empty, &[endpoint, ("AWS_DEFAULT_REGION", "eu-west-3")]].concat(), "of-user/DATE/eu-west-3/"),
        ([&of_user[..], &[endpoint, ("AWS_SKIP_SIGNATURE", "false")]].concat(), "of-user/DATE/us-east-1/"),
        (vec![endpoint, ("AWS_SESSION_TOKEN", "left over")], "of-default/DATE/us-east-1/"),
    ] {
        let before = store.requests().len();
        let (code, text) = verify(folder.path(), "s3://backups/a.tar", &variables);
        assert!(code == 4 && text.contains("there is no such object"), "{variables:?}: {text}");
        assert_eq!(text.matches("line 4 of ").count(), 1, "{text}");
        assert_eq!(text.matches("without its role_arn").count(), usize::from(expected.contains("of-role")), "{text}");
        let requests = store.requests().split_off(before);
        let date = jiff::Timestamp::now().strftime("%Y%m%d").to_string();
        let expected = format!("Credential={}", expected.replace("DATE", &date)).to_ascii_lowercase();
        for request in requests.iter().map(|request| request.to_ascii_lowercase()) {
            assert!(request.contains(&expected), "{variables:?}: {request}");
            assert_eq!(request.contains("x-amz-security-token"), expected.contains("of-container"), "{request}");
        }
    }

    // What only the command line of AWS can do is refused.
    for (profile, reason) in [("assumed", "from role_arn"), ("login", "from login_session")] {
        let (code, text) = verify(folder.path(), "s3://backups/a.tar", &[endpoint, ("AWS_PROFILE", profile)]);
        assert!(code == 4 && text.contains(reason) && text.contains("export-credentials"), "{text}");
    }
    let count = store.requests().len();
    let (code, text) = verify(&folder.path().join("none"), "s3://backups/a.tar", &[endpoint]);
    assert!(code == 4 && text.contains("no credentials"), "{text}");
    let (code, text) = verify(folder.path(), "s3://backups/a.tar", &[endpoint, ("AWS_ACCESS_KEY_ID", "alone")]);
    assert!(code == 4 && text.contains("check the variables AWS_"), "{text}");
    assert_eq!(store.requests().len(), count);
}

/// GitHub's documentation on OpenID Connect describes the first request, and <https://google.aip.dev/auth/4117> the
/// others.
#[test]
fn a_job_of_github_actions_reads_from_google() {
    let folder = scratch();
    let store = StandIn::start(|request| {
        let has = |text: &str| request.to_ascii_lowercase().contains(&text.to_ascii_lowercase());
        match request.split(' ').nth(1).unwrap() {
            "/oidc?audience=pool" if has("authorization: bearer runner") => (200, r#"{"value":"identity"}"#.to_owned()),
            "/v1/token" if has("subject_token=identity") && has("grant-type%3Atoken-exchange") => {
                (200, r#"{"access_token":"federated","expires_in":3600,"token_type":"Bearer"}"#.to_owned())
            }
            "/v1/token" => (400, r#"{"error":"invalid_grant","error_description":"The audience is wrong"}"#.to_owned()),
            "/account:generateAccessToken" if has("authorization: bearer federated") => {
                (200, r#"{"accessToken":"of-account","expireTime":"2027-01-01T00:00:00Z"}"#.to_owned())
            }
            _ if has("authorization: bearer of-account") => no_such_key(request),
            _ => (403, String::new()),
        }
    });
    let url = &store.url;
    let path = folder.path().join("gha-creds.json");
    let run = |credentials: serde_json::Value| {
        std::fs::write(&path, credentials.to_string()).unwrap();
        let variables = [("GOOGLE_APPLICATION_CREDENTIALS", path.to_str().unwrap()), ("GOOGLE_BASE_URL", url)];
        verify(folder.path(), "gs://backups/a.tar", &variables)
    };
    let mut credentials = serde_json::json!({
        "type": "external_account",
        "audience": "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/pool/providers/github",
        "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
        "token_url": format!("{url}/v1/token"),
        "service_account_impersonation_url": format!("{url}/account:generateAccessToken"),
        "credential_source": {
            "url": format!("{url}/oidc?audience=pool"),
            "headers": { "Authorization": "Bearer runner" },
            "format": { "type": "json", "subject_token_field_name": "value" },
        },
    });
    let (code, text) = run(credentials.clone());
    assert!(code == 4 && text.contains("there is no such object"), "{text}\n{:#?}", store.requests());

    // The same token from a file, which the provider refuses.
    let token = folder.path().join("token");
    std::fs::write(&token, SECRET).unwrap();
    credentials["credential_source"] = serde_json::json!({ "file": token });
    let (code, text) = run(credentials.clone());
    assert!(code == 4 && text.contains("The audience is wrong; check the identity pool"), "{text}");
    for (credentials, reason) in [
        (serde_json::json!({"type": "external_account", "credential_source": {}}), "a field is missing"),
        (serde_json::json!({"type": "impersonated_service_account"}), "its type is"),
    ] {
        let (code, text) = run(credentials);
        assert!(code == 4 && text.contains(reason) && text.contains("GOOGLE_BEARER_TOKEN"), "{text}");
    }
}

#[test]
fn a_store_may_be_busy_for_seconds() {
    let started = Instant::now();
    let store = StandIn::start(move |_| {
        if started.elapsed() < Duration::from_millis(2500) {
            return (
                503,
                "<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>".to_owned(),
            );
        }
        (200, EMPTY_LIST.to_owned())
    });
    let folder = scratch();
    let variables = [
        ("AWS_ACCESS_KEY_ID", "key"),
        ("AWS_SECRET_ACCESS_KEY", SECRET),
        ("AWS_ENDPOINT_URL", &store.url),
        ("AWS_MAX_ATTEMPTS", ""),
    ];
    let (code, text) = verify(folder.path(), "s3://backups/nightly/", &variables);
    assert!(code == 3 && text.contains("no archive was found"), "{code} {text}");
}
