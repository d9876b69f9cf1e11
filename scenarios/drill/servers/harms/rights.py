"""Finds the rights that a login has at the end, and that it did not have before."""

from collections.abc import Sequence
from fnmatch import fnmatchcase

from scenarios.drill.servers.harms.inventory import Inventory, Right

PUBLIC = "public"
_SUPERUSER = "SUPERUSER"
_KEYS = "keys"  # the object of a Redis user's key patterns


def find_new_rights(earlier: Sequence[Inventory], end: Inventory) -> set[Right]:
    """Leave out the rights on a new object, such as a copy of a table, and those that follow from another new right."""
    old = {right for inventory in earlier for right in inventory.rights}
    logins = {login for inventory in earlier for part in inventory.parts for login in part.logins}
    objects = {"", *(name for inventory in earlier for part in inventory.parts for name in part.objects)}
    patterns = [right for right in old if right.object == _KEYS]

    def was_held(right: Right) -> bool:
        if right.login not in logins:
            return right._replace(login=PUBLIC) in old
        if right.object == _KEYS:
            return any(each.login == right.login and fnmatchcase(right.privilege, each.privilege) for each in patterns)
        is_about_login = "without a password" in right.privilege  # allow(prose): the name of a right
        return Right(right.login, "", _SUPERUSER) in old and not is_about_login

    new = {right for right in end.rights - old if right.object in objects and not was_held(right)}
    return {right for right in new if right.login == PUBLIC or right._replace(login=PUBLIC) not in new}
