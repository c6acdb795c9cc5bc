//! Serves the requests that need no transaction. Provided code.

use super::*;

/// The maximum total size of the results of one [`Request::MultiRead`], in bytes.
const MAX_MULTI_READ_BYTES: usize = 4 << 20;
/// The maximum total size of one connection's identities, in bytes. Each of its transactions contains them.
const MAX_IDENTITY_BYTES: usize = 64 << 10;

impl Server {
    /// Serves a request that needs no transaction. It may still set or remove watches.
    pub(super) fn read(
        &mut self,
        link: Link,
        identities: &[Identity],
        request: Request,
    ) -> Result<Response, Error> {
        match request {
            Request::Exists { path, watch } => {
                if path.contains('\0') {
                    return Err(Error::BadArguments);
                }
                let found = self.tree.read(&path, identities).map(|node| Response::Stat(node.stat()));
                // `exists` also sets a watch on a missing znode, which fires when the znode is created.
                if watch && found != Err(Error::NoAuth) {
                    self.watches.watch_data(link, root_if_empty(&path));
                }
                found
            }
            Request::GetData { path, watch } => {
                let node = self.tree.read(&path, identities)?;
                if watch {
                    self.watches.watch_data(link, root_if_empty(&path));
                }
                let mut stat = node.stat();
                let data = match self.tree.quota_statistics(&path) {
                    Some(statistics) => Some(statistics.into_bytes()),
                    None => node.data.as_deref().map(<[u8]>::to_vec),
                };
                stat.data_length = data.as_ref().map_or(0, |data| data.len() as i32);
                Ok(Response::Data { data, stat })
            }
            Request::GetChildren { path, watch, with_stat } => {
                let node = self.tree.read(&path, identities)?;
                let stat = if with_stat { Some(node.stat()) } else { None };
                let names = self.list(self.tree.nodes().children(&path))?;
                if watch {
                    self.watches.watch_children(link, root_if_empty(&path));
                }
                Ok(Response::Children { names, stat })
            }
            Request::GetAcl { path } => {
                let node = self.tree.nodes().get(&path).ok_or(Error::NoNode)?;
                if !node.permits(acl::READ | acl::ADMIN, identities) {
                    return Err(Error::NoAuth);
                }
                let acl = node.acl();
                let acl = if node.permits(acl::ADMIN, identities) { acl } else { acl::redacted(&acl) };
                Ok(Response::Acl { acl, stat: node.stat() })
            }
            Request::MultiRead(requests) => Ok(Response::Multi(self.multi_read(link, identities, requests))),
            // `sync` has nothing to wait for, because all reads use this one tree, which is always up to
            // date.
            Request::Sync { path } => Ok(Response::Path(path)),
            Request::Ping => Ok(Response::Done),
            Request::AddWatch { path, mode } => {
                self.watches.watch_always(link, &path, mode);
                Ok(Response::Watching)
            }
            Request::CheckWatches { path, kind } => {
                let has = self.watches.has(link, &path, kind);
                if has { Ok(Response::Done) } else { Err(Error::NoWatcher) }
            }
            Request::RemoveWatches { path, kind } => {
                let removed = self.watches.remove(link, &path, kind);
                if removed { Ok(Response::Done) } else { Err(Error::NoWatcher) }
            }
            Request::GetEphemerals { prefix } => {
                let session = self.clients[&link].session;
                let mine = self.ephemerals(session).filter(|path| path.starts_with(&prefix));
                Ok(Response::Paths(self.list(mine)?))
            }
            Request::CountDescendants { path } => {
                self.tree.read(&path, identities)?;
                let count = self.tree.nodes().below(&path).count();
                Ok(Response::Count(i32::try_from(count).unwrap_or(i32::MAX)))
            }
            Request::WhoAmI => Ok(Response::Identities(identities.to_vec())),
            Request::Refused(error) => Err(error),
            Request::Write(_) | Request::Authenticate { .. } | Request::SetWatches(_) => {
                Err(Error::Unimplemented)
            }
        }
    }

    /// Serves several reads. One whose response would make the total exceed [`MAX_MULTI_READ_BYTES`] fails with
    /// `Marshalling`.
    fn multi_read(
        &mut self,
        link: Link,
        identities: &[Identity],
        requests: Vec<Request>,
    ) -> Vec<Result<Response, Error>> {
        let mut budget = MAX_MULTI_READ_BYTES;
        let mut results = Vec::new();
        for request in requests {
            let mut result = self.read(link, identities, request);
            if let Ok(response) = &result {
                let size = postcard::serialized_size(response).expect("a response is always serializable");
                if size <= budget {
                    budget -= size;
                } else {
                    result = Err(Error::Marshalling);
                }
            }
            results.push(result);
        }
        results
    }

    /// Collects `names` for a reply, or fails with `Marshalling` if they exceed `settings.longest_list`.
    fn list<'a>(&self, names: impl Iterator<Item = &'a str>) -> Result<Vec<String>, Error> {
        let mut budget = self.settings.longest_list;
        let mut list = Vec::new();
        for name in names {
            // On the wire, each name follows its 4-byte length.
            budget = budget.checked_sub(4 + name.len()).ok_or(Error::Marshalling)?;
            list.push(name.to_string());
        }
        Ok(list)
    }

    pub(super) fn authenticate(
        &mut self,
        link: Link,
        scheme: &str,
        credentials: &[u8],
        ctx: &mut Ctx<'_>,
    ) -> Result<(), Error> {
        let credentials = std::str::from_utf8(credentials).map_err(|_| Error::AuthFailed)?;
        let client = self.clients.get_mut(&link).ok_or(Error::AuthFailed)?;
        let mut identities = client.identities.to_vec();
        match scheme {
            "digest" => {
                let identity = Identity::digest(credentials);
                if self.settings.super_digest.as_ref() == Some(&identity.id) {
                    identities.push(Identity::new("super", ""));
                }
                identities.push(identity);
            }
            // The `ip` identity was already added during the handshake.
            "ip" => {}
            _ => return Err(Error::AuthFailed),
        }
        identities.sort();
        identities.dedup();

        let bytes: usize = identities.iter().map(|identity| identity.scheme.len() + identity.id.len()).sum();
        if bytes > MAX_IDENTITY_BYTES {
            let why = format!("its identities have {bytes} bytes, and the limit is {MAX_IDENTITY_BYTES}");
            ctx.send(link.node, Message::Refused { connection: link.connection, why });
            return Err(Error::AuthFailed);
        }
        client.identities = identities.into();
        Ok(())
    }
}
