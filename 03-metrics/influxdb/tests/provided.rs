//! Tests of the provided code, which need none of the tasks.

mod support;

use latencies::database::Database;
use latencies::delivery::{Delivery, LIBRARY};
use latencies::losses::{Losses, losses};
use latencies::recording::Recording;
use std::io::Write;
use std::time::Duration;
use support::scripted::{Reply, Server};
use support::{database, delivery};
use tempfile::NamedTempFile;

const INFLUXDB_HEALTH: Reply = Reply::Respond(200, "", r#"{"name":"influxdb", "status":"pass"}"#);

#[test]
fn recording_returns_each_line_once_it_is_complete() {
    let mut file = NamedTempFile::new().unwrap();
    let mut recording = Recording::open(file.path()).unwrap();

    write!(file, "recorder dropped=0i 1\ndelivery,publisher=C:\\\\,topic=a\\ b\\,c\\=d error_ns=0i,")
        .unwrap();
    assert_eq!(recording.read_new().unwrap(), []);
    writeln!(file, "latency_ns=84007i,seq=7i,size=64i 1556813560007000000").unwrap();
    let expected = Delivery { topic: "a b,c=d".to_string(), publisher: "C:\\".to_string(), ..delivery(7) };
    assert_eq!(recording.read_new().unwrap(), [expected]);
    assert_eq!(recording.read_new().unwrap(), []);

    file.as_file().set_len(0).unwrap();
    assert!(format!("{:#}", recording.read_new().unwrap_err()).contains("a new run has replaced the file"));
}

#[test]
fn recording_rejects_invalid_and_endless_lines() {
    let no_seq = "\ndelivery,publisher=p,topic=t latency_ns=1i 1\n".to_string();
    for (text, message) in [(no_seq, "line 2 is not from"), ("x".repeat(2 << 20), "line 1 is longer than")] {
        let file = NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let error = format!("{:#}", Recording::open(file.path()).unwrap().read_new().unwrap_err());
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn invalid_addresses_and_buckets_are_errors() {
    for url in
        ["", "localhost:8086", "https://localhost", "http://localhost/influx", "http://me:secret@localhost"]
    {
        assert!(Database::new(url, "course", "metrics", "").is_err(), "{url}");
    }
    for bucket in ["", "a\"b", "a\\", "${a}"] {
        assert!(Database::new("http://localhost", "course", bucket, "").is_err(), "{bucket}");
    }
}

#[tokio::test]
async fn failed_queries_are_errors() {
    let error_table = "#datatype,string,string\r\n#group,true,true\r\n#default,,\r\n,error,reference\r\n,out of memory,\r\n";
    let empty_number = "#datatype,string,long,long\r\n#group,false,false,false\r\n#default,_result,,\r\n,result,table,_value\r\n,,0,\r\n";
    let cases = [
        (
            Reply::Respond(400, "", r#"{"code":"invalid","message":"compilation failed"}"#),
            "compilation failed",
        ),
        (Reply::Respond(200, "", error_table), "out of memory"),
        (Reply::Respond(200, "", empty_number), "could not parse"),
        (Reply::Raw(b"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n#data"), "could not parse"),
    ];
    for (reply, message) in cases {
        let server = Server::start([reply]);
        let error = database(&server.url()).query(String::new()).await.unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }

    let server = Server::start([Reply::Silent]);
    let mut database = database(&server.url());
    database.timeout = Duration::from_millis(50);
    assert!(database.query(String::new()).await.unwrap_err().to_string().contains("no response"));
}

/// The messages are those of InfluxDB 2.9.1.
#[tokio::test]
async fn query_errors_show_the_query_or_the_wrong_setting() {
    let cases = [
        (400, "error @2:18-2:19: expected float but found int (argument q)", "\n  2 |   |> quantile(q: 1)"),
        (404, r#"failed to initialize execute state: could not find bucket "metrics""#, "may not read"),
        (404, r#"organization name "nope" not found"#, "set --org"),
    ];
    for (status, body, expected) in cases {
        let server = Server::start([Reply::Respond(status, "", body)]);
        let flux = "from(bucket: \"metrics\")\n  |> quantile(q: 1)".to_string();
        let error = database(&server.url()).query(flux).await.unwrap_err().to_string();
        assert!(error.contains(body) && error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn losses_ignore_the_points_of_other_runs() {
    let csv = "#datatype,string,long,dateTime:RFC3339,long\r\n#group,false,false,false,false\r\n#default,_result,,,\r\n\
               ,result,table,_time,_value\r\n,,0,2019-05-02T16:12:40.001Z,1\r\n,,0,2019-05-02T16:12:40.004Z,4\r\n\
               ,,1,2019-05-02T16:12:40.004Z,2\r\n\r\n";
    let export = r#"{"metric":{},"values":[1,4,4,2],"timestamps":[1556813560001,1556813560004,1556813560004,1556813560004]}"#;
    let influxdb = Server::start([INFLUXDB_HEALTH, Reply::Respond(200, "", csv)]);
    let victoria = Server::start([
        Reply::Respond(200, "", "OK"),
        Reply::Respond(200, "", ""),
        Reply::Respond(200, "", export),
    ]);

    let run: Vec<Delivery> = (1..=5).map(delivery).collect();
    for (server, duplicates) in [(influxdb, 0), (victoria, 1)] {
        let expected = Losses { stored: 2, lost: 3, duplicates, gaps: vec![2..=3, 5..=5] };
        assert_eq!(losses(&database(&server.url()), LIBRARY, &run).await.unwrap(), expected);
    }
}
